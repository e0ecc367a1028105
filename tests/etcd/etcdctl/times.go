package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"orlop/testlib"
)

// times counts up in a key and notes the time before each write. The state of that time must be without the write: when it is asked for at
// once, and when the member has noted a revision in the same second.
func times(s *setup) error {
	const writes, pace = 200, 20 * time.Millisecond // so that they span several seconds
	run := func(arguments ...string) (string, error) {
		arguments = append(arguments, fmt.Sprintf("--endpoints=127.0.0.1:%d", s.besides.clientPort), "--dial-timeout=10s", "--command-timeout=20s")
		var notes strings.Builder
		command := testlib.Command(s.orlopctl, arguments...)
		command.Stderr = &notes
		out, err := command.Output()
		if err != nil {
			err = fmt.Errorf("%q: %s", arguments, notes.String())
		}
		return strings.TrimSpace(string(out)), err
	}
	var before []string
	check := func(count int) error {
		out, err := run("get", "count", "--print-value-only", "--rev="+before[count])
		if then, _ := strconv.Atoi(out); err == nil && out != "" && then >= count {
			err = fmt.Errorf("the state of %s has %d, which was written later", before[count], then)
		}
		return err
	}
	for count := range writes {
		time.Sleep(pace)
		before = append(before, fmt.Sprintf("@%d", time.Now().UnixMilli()))
		if _, err := run("put", "count", strconv.Itoa(count)); err != nil {
			return err
		}
		if err := check(count); err != nil {
			return err
		}
	}
	for count := range before {
		if err := check(count); err != nil {
			return err
		}
	}
	if out, err := run("get", "count", "--print-value-only", "--rev=now"); err != nil || out != strconv.Itoa(len(before)-1) {
		return fmt.Errorf("of %d writes the state of now has %q (%v)", len(before), out, err)
	}
	return nil
}
