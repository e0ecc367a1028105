package orlop

/*
#include <orlop.h>
#include <stdlib.h>
*/
import "C"

import (
	"context"
	"errors"
	"slices"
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

	// ErrUnavailable: no member could serve the request. For a write, see Error.MayBeApplied.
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

// MayBeApplied is false if the write has changed nothing, and can be repeated. PutAll and a Delete with InParts may have been
// applied in part.
func (e *Error) MayBeApplied() bool {
	text := C.CString(e.Text)
	defer C.free(unsafe.Pointer(text))
	return bool(C.orlop_may_be_applied(C.enum_orlop_code(e.Code), text))
}

var sentinels = map[C.enum_orlop_kind][]error{
	C.ORLOP_KIND_TIMEOUT:             {context.DeadlineExceeded},
	C.ORLOP_KIND_UNAVAILABLE:         {ErrUnavailable},
	C.ORLOP_KIND_UNAVAILABLE_TIMEOUT: {ErrUnavailable, context.DeadlineExceeded},
	C.ORLOP_KIND_CANCELLED:           {ErrClosed, context.Canceled},
	C.ORLOP_KIND_SERVER_STOPPED:      {ErrClosed, context.Canceled},
	C.ORLOP_KIND_COMPACTED:           {ErrCompacted},
	C.ORLOP_KIND_PERMISSION_DENIED:   {ErrPermissionDenied},
	C.ORLOP_KIND_LOCK_HELD:           {ErrLocked},
	C.ORLOP_KIND_LOST:                {ErrLost},
	C.ORLOP_KIND_QUOTA_EXCEEDED:      {ErrQuotaExceeded},
	C.ORLOP_KIND_DISK_FULL:           {ErrDiskFull},
	C.ORLOP_KIND_DIRECTORY_IN_USE:    {ErrDirectoryInUse},
}

// Is matches the errors of this package and of the context package. ErrFailed and ErrDiskFull are also the cause of other kinds,
// such as a lost lock.
func (e *Error) Is(target error) bool {
	if target == ErrFailed && e.Reason() == "SERVER_FAILED" || target == ErrDiskFull && e.Reason() == "DISK_FULL" {
		return true
	}
	text := C.CString(e.Text)
	defer C.free(unsafe.Pointer(text))
	return slices.Contains(sentinels[C.orlop_error_kind(C.enum_orlop_code(e.Code), text)], target)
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
