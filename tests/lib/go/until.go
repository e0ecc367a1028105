package testlib

import (
	"errors"
	"fmt"
	"time"
)

// Patience is how long a test waits for a condition. Only a failing test waits this long.
const Patience = 60 * time.Second

const firstPause, longestPause = 2 * time.Millisecond, 200 * time.Millisecond

// Until calls check until it returns nil, for at most Patience. The error of check says what is still missing.
func Until(what string, check func() error) error { return UntilWithin(Patience, what, check) }

// UntilWithin is Until with another limit. The last check begins after the limit, so a paused test does not time out.
func UntilWithin(limit time.Duration, what string, check func() error) error {
	deadline := time.Now().Add(limit)
	for pause := firstPause; ; pause = min(pause*5/4, longestPause) {
		late := time.Now().After(deadline)
		err := check()
		if err == nil {
			return nil
		}
		if p, ok := errors.AsType[permanent](err); ok {
			return p.error
		}
		if late {
			return fmt.Errorf("waited %v for %s: %w", limit, what, err)
		}
		time.Sleep(pause)
	}
}

// Eventually is Until for a caller that reports the outcome itself.
func Eventually(condition func() bool) bool {
	return Until("a condition", func() error { return Holds(condition(), "it does not hold") }) == nil
}

// Holds turns a condition into the result of a check.
func Holds(condition bool, format string, arguments ...any) error {
	if condition {
		return nil
	}
	return fmt.Errorf(format, arguments...)
}

type permanent struct{ error }

// Permanent marks an error that waiting cannot cure: Until returns it at once. nil stays nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanent{err}
}
