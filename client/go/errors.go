package orlop

/*
#include <orlop.h>
#include <stdlib.h>
*/
import "C"

import (
	"context"
	"errors"
	"unsafe"
)

// Errors for errors.Is. Besides, every timeout matches context.DeadlineExceeded, and every cancellation context.Canceled.
var (
	ErrNotFound  = errors.New("key not found")
	ErrNoLeader  = errors.New("the election has no leader")
	ErrLost      = errors.New("the lease, lock or leadership has ended")    // matches an Error named NOT_FOUND
	ErrLocked    = errors.New("the lock has another holder")                // ALREADY_EXISTS
	ErrClosed    = errors.New("the client, server or stream was closed")    // CANCELLED
	ErrCompacted = errors.New("the revision is compacted or not available") // OUT_OF_RANGE, after a compaction or a restore
	ErrFailed    = errors.New("the embedded server has failed")             // the reason SERVER_FAILED: see Store.Done
	ErrDiskFull  = errors.New("the disk is full")                           // the reason DISK_FULL, also from Start

	// ErrUnavailable: no member could serve the request. A write may have been applied, unless Error.Text begins with "not sent".
	ErrUnavailable = errors.New("the cluster is unavailable")

	// ErrQuotaExceeded: delete keys. If the reason is DATABASE_FULL, also compact, and then disarm the NoSpace alarm.
	ErrQuotaExceeded = errors.New("a quota is reached")

	// ErrPermissionDenied: the credentials are missing or wrong, or the user lacks a permission.
	ErrPermissionDenied = errors.New("permission denied")

	// ErrDirectoryInUse is from Start: another store has the data directory, or shares it with other options.
	ErrDirectoryInUse = errors.New("the data directory is in use")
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

// Is matches the errors of this package and of the context package. etcd uses some codes for unrelated errors, such as a
// compacted and a future revision, so those also need the reason.
func (e *Error) Is(target error) bool {
	switch target {
	case context.DeadlineExceeded: // a request that timed out before it was sent has the code UNAVAILABLE
		return e.Code == C.ORLOP_DEADLINE_EXCEEDED || e.Code == C.ORLOP_UNAVAILABLE && e.hasReason("TIMED_OUT")
	case context.Canceled, ErrClosed:
		return e.Code == C.ORLOP_CANCELLED || e.hasReason("SERVER_STOPPED")
	case ErrLost:
		return e.Code == C.ORLOP_NOT_FOUND && !e.hasReason("MEMBER_NOT_FOUND")
	case ErrLocked:
		return e.Code == C.ORLOP_ALREADY_EXISTS
	case ErrCompacted:
		return e.Code == C.ORLOP_OUT_OF_RANGE && e.hasReason("COMPACTED", "STORE_REPLACED")
	case ErrFailed:
		return e.hasReason("SERVER_FAILED")
	case ErrDiskFull:
		return e.hasReason("DISK_FULL")
	case ErrUnavailable:
		return e.Code == C.ORLOP_UNAVAILABLE && !e.hasReason("SERVER_STOPPED") ||
			e.hasReason("CONNECTION_REFUSED", "NO_LEADER") // also as the cause of a timeout
	case ErrQuotaExceeded:
		return e.hasReason("DATABASE_FULL", "PREFIX_FULL")
	case ErrPermissionDenied:
		return e.Code == C.ORLOP_PERMISSION_DENIED || e.Code == C.ORLOP_UNAUTHENTICATED || e.hasReason("LOGIN_FAILED", "LOGIN_REQUIRED")
	case ErrDirectoryInUse:
		return e.hasReason("DIRECTORY_IN_USE")
	}
	return false
}

func (e *Error) hasReason(names ...string) bool {
	reason := e.Reason()
	for _, name := range names {
		if name == reason {
			return true
		}
	}
	return false
}

// startError is the cause of a failed start, of the server or of its listener. Its message has no status code.
type startError string

func (e startError) Error() string {
	return string(e)
}

func (e startError) Unwrap() error {
	return newError(C.ORLOP_FAILED_PRECONDITION, string(e))
}

func newError(code C.enum_orlop_code, text string) error {
	return &Error{int(code), C.GoString(C.orlop_code_name(code)), text}
}

func invalid(text string) error {
	return newError(C.ORLOP_INVALID_ARGUMENT, text)
}
