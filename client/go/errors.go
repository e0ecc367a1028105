package orlop

/*
#include <orlop.h>
#include <stdlib.h>
*/
import "C"

import (
	"errors"
	"unsafe"
)

// Errors for errors.Is.
var (
	ErrNotFound  = errors.New("key not found")
	ErrNoLeader  = errors.New("the election has no leader")
	ErrLost      = errors.New("the lease, lock or leadership has ended")    // matches an Error named NOT_FOUND
	ErrLocked    = errors.New("the lock has another holder")                // ALREADY_EXISTS
	ErrClosed    = errors.New("the client, server or stream was closed")    // CANCELLED
	ErrCompacted = errors.New("the revision is compacted or not available") // OUT_OF_RANGE, after a compaction or a restore
	ErrFailed    = errors.New("the embedded server has failed")             // the reason SERVER_FAILED: see Store.Done
	ErrDiskFull  = errors.New("the disk is full")                           // the reason DISK_FULL, also from Start
)

// Error is a gRPC status: its code, the code's name such as "OUT_OF_RANGE", and the message.
type Error struct {
	Code       int
	Name, Text string
}

func (e *Error) Error() string {
	return e.Name + ": " + e.Text
}

// Reason is a stable name such as "PREFIX_FULL", or "" if the error has none. orlop.h lists them at orlop_reason.
func (e *Error) Reason() string {
	text := C.CString(e.Text)
	defer C.free(unsafe.Pointer(text))
	return C.GoString(C.orlop_reason(text))
}

// Is matches the errors of this package by their status code.
func (e *Error) Is(target error) bool {
	return target == ErrLost && e.Code == C.ORLOP_NOT_FOUND || target == ErrLocked && e.Code == C.ORLOP_ALREADY_EXISTS ||
		target == ErrClosed && e.Code == C.ORLOP_CANCELLED || target == ErrCompacted && e.historyIsGone() ||
		target == ErrFailed && e.Reason() == "SERVER_FAILED" || target == ErrDiskFull && e.Reason() == "DISK_FULL"
}

// historyIsGone tells a compaction or a restore from a future revision or a TTL that is too large, which have the same code.
func (e *Error) historyIsGone() bool {
	return e.Code == C.ORLOP_OUT_OF_RANGE && (e.Reason() == "COMPACTED" || e.Reason() == "STORE_REPLACED")
}

// startError is the cause of a failed start. It has no status code.
type startError string

func (e startError) Error() string {
	return string(e)
}

func (e startError) Is(target error) bool {
	return target == ErrDiskFull && (&Error{Text: string(e)}).Is(target)
}

func newError(code C.enum_orlop_code, text string) error {
	return &Error{int(code), C.GoString(C.orlop_code_name(code)), text}
}

func invalid(text string) error {
	return newError(C.ORLOP_INVALID_ARGUMENT, text)
}
