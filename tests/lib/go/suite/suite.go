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
	"syscall"
	"time"

	"orlop/testlib"
)

const summary = "%d passed, %d failed\n"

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
	report := Report{Part: part}
	for _, t := range selected(tests) {
		began := time.Now()
		report.Result(t.Name, began, t.Run(s))
	}
	return report.Finish()
}

// RunParallel is Run for up to limit tests at a time, each in its own process.
func RunParallel[S any](part string, s S, tests []Test[S], limit int) int {
	var batches [][]string
	for _, t := range selected(tests) {
		batches = append(batches, []string{t.Name})
	}
	if len(batches) <= 1 {
		return Run(part, s, tests)
	}
	return RunInChildren(part, slices.DeleteFunc(slices.Clone(os.Args[1:]), func(a string) bool { return !isFlag(a) }), batches, limit)
}

func isFlag(argument string) bool { return strings.HasPrefix(argument, "--") }

// selected has a test that fails for each name that no test has.
func selected[S any](tests []Test[S]) []Test[S] {
	names := slices.DeleteFunc(slices.Clone(os.Args[1:]), isFlag)
	found := slices.DeleteFunc(slices.Clone(tests), func(t Test[S]) bool { return len(names) > 0 && !slices.Contains(names, t.Name) })
	for _, name := range names {
		if !slices.ContainsFunc(found, func(t Test[S]) bool { return t.Name == name }) {
			found = append(found, Test[S]{name, func(S) error { return errors.New("there is no such test") }})
		}
	}
	return found
}

// cpuTime is that of this process, and of the children that have ended.
func cpuTime() (total time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		syscall.Getrusage(who, &usage)
		total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return total
}

// Report counts and prints results, for a part that selects and schedules its tests itself. Tests may run in parallel.
type Report struct {
	Part string

	mu             sync.Mutex
	passed, failed int
	cpu            time.Duration // at the last result
}

// Result records one test.
func (r *Report) Result(name string, began time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	cpu := cpuTime() - r.cpu
	r.cpu += cpu
	faults, logs := errors.Join(testlib.TakeCrashes(), testlib.TakeTimeouts()), testlib.TakeLogs()
	switch err = errors.Join(faults, err); {
	case faults == nil && errors.Is(err, ErrSkip):
		fmt.Printf("skip %s: %v\n", name, err)
	case err != nil:
		why, details, _ := strings.Cut(err.Error(), "\n")
		for line := range strings.Lines(details) {
			fmt.Println("    " + strings.TrimSuffix(line, "\n"))
		}
		logs.Keep(r.Part, name)
		fmt.Printf("FAIL %s: %s -- run alone: ./dev test %s %s\n", name, why, r.Part, name)
		r.failed++
	default:
		fmt.Printf("ok %s (%.1fs, CPU %.1fs)\n", name, time.Since(began).Seconds(), cpu.Seconds())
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
	fmt.Printf(summary, passed, failed)
	if failed > 0 || passed == 0 {
		return 1
	}
	return 0
}
