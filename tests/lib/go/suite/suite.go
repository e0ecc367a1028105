// Package suite runs the tests of one part: it reads the arguments that ./dev gives, and prints what ./dev reads.
package suite

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"orlop/testlib"
)

// ErrSkip wraps the reason why a test cannot run on this machine.
var ErrSkip = errors.New("skipped")

// Test is one of a part; S is what all of them share.
type Test[S any] struct {
	Name string
	Run  func(S) error // the first line of an error is the reason, further ones are details
}

// Long says whether the long forms are wanted.
func Long() bool { return slices.Contains(os.Args, "--long") }

// Seed is the number in SEED; else 1, or with --long a new one. It is printed, so that a run's choices can be had again.
func Seed() uint64 {
	seed, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64)
	if err != nil && Long() {
		seed = uint64(time.Now().UnixNano())
	} else if err != nil {
		seed = 1
	}
	fmt.Printf("seed %d\n", seed)
	return seed
}

// Run takes the tests that the command line names, or all of them, one after the other. It gives the exit status.
func Run[S any](part string, s S, tests []Test[S]) int {
	names := slices.DeleteFunc(slices.Clone(os.Args[1:]), func(a string) bool { return strings.HasPrefix(a, "--") })
	report := Report{Part: part}
	for _, t := range tests {
		if len(names) == 0 || slices.Contains(names, t.Name) {
			began := time.Now()
			report.Result(t.Name, began, t.Run(s))
		}
	}
	return report.Finish()
}

// Report counts and prints results, for a part that selects and schedules its tests itself. Tests may run in parallel.
type Report struct {
	Part string

	mu             sync.Mutex
	passed, failed int
}

// Result records one test.
func (r *Report) Result(name string, began time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch err = errors.Join(testlib.TakeTimeouts(), err); {
	case errors.Is(err, ErrSkip):
		fmt.Printf("skip %s: %v\n", name, err)
	case err != nil:
		why, details, _ := strings.Cut(err.Error(), "\n")
		for line := range strings.Lines(details) {
			fmt.Println("    " + strings.TrimSuffix(line, "\n"))
		}
		fmt.Printf("FAIL %s: %s -- run alone: ./dev test %s %s\n", name, why, r.Part, name)
		r.failed++
	default:
		fmt.Printf("ok %s (%.1fs)\n", name, time.Since(began).Seconds())
		r.passed++
	}
}

// Counts returns how many tests have passed and failed so far.
func (r *Report) Counts() (passed, failed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.passed, r.failed
}

// Finish prints the last line and returns the exit status.
func (r *Report) Finish() int {
	passed, failed := r.Counts()
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 || passed == 0 {
		return 1
	}
	return 0
}
