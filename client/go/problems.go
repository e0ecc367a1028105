package orlop

// #include <orlop.h>
import "C"

import (
	"runtime"
	"unsafe"
)

// ProblemLevel says how urgent a problem is.
type ProblemLevel int

// The levels of problems.
const (
	ProblemWarn ProblemLevel = C.ORLOP_PROBLEM_WARN // it needs attention before it gets worse
	ProblemBad  ProblemLevel = C.ORLOP_PROBLEM_BAD  // requests fail, or data is at risk
)

func (l ProblemLevel) String() string {
	if l == ProblemBad {
		return "bad"
	}
	return "warn"
}

// Problem is something that needs an operator, although requests may still succeed.
type Problem struct {
	Code   string // for programs, such as "backup_failing"
	Text   string // what is wrong
	Advice string // what to do
	Level  ProblemLevel
}

// Problems returns what `orlopctl doctor` would find on this member, the worst first. A problem is listed, and logged as an error,
// once it has lasted ten seconds. If the store has failed, or has not served for that long, the first has the code "not_running".
func (s *Store) Problems() []Problem {
	defer runtime.KeepAlive(s.server)
	var count C.size_t
	found := C.orlop_server_problems(s.server.s, &count)
	defer C.orlop_problems_free(found)
	var problems []Problem
	for _, p := range unsafe.Slice(found, count) {
		problems = append(problems, Problem{C.GoString(p.code), C.GoString(p.text), C.GoString(p.advice),
			ProblemLevel(C.orlop_problem_level(&p))})
	}
	return problems
}
