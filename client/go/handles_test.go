package orlop

import (
	"errors"
	"runtime"
	"testing"
	"time"
)

func expectError(t *testing.T, name string, err error) {
	t.Helper()
	var e *Error
	if !errors.As(err, &e) || e.Name != name {
		t.Errorf("expected %s, got %v", name, err)
	}
}

func started(t *testing.T) *Store {
	s, err := Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func TestAnythingClosesInAnyOrderAndWakesItsWaiters(t *testing.T) {
	for _, order := range []string{"wcs", "cws", "swc"} {
		s := started(t)
		watch, follow := s.Watch("k", 0), s.Follow("k")
		session, err := s.Session(600)
		if err != nil {
			t.Fatal(err)
		}
		woken := make(chan error)
		go func() { _, err := watch.Next(-1); woken <- err }()
		closers := map[rune]func(){
			'w': func() { watch.Close(); follow.Close(); session.Close() },
			'c': s.Client.Close,
			's': func() { s.Close() },
		}
		for i, step := range order + order {
			closers[step]()
			if i == 0 {
				expectError(t, "CANCELLED", <-woken)
			}
		}
		_, err = watch.Next(-1)
		expectError(t, "CANCELLED", err)
		_, err = follow.View(0, -1)
		expectError(t, "CANCELLED", err)
		_, err = s.Get("k")
		expectError(t, "CANCELLED", err)
		if !session.Lost(0) {
			t.Error("a closed session is not lost")
		}
		runtime.GC()
	}
}

func TestAWatchRepeatsTheErrorThatEndedIt(t *testing.T) {
	s := started(t)
	revision, err := s.PutAll([]Pair{{Key: []byte("a")}, {Key: []byte("b")}})
	if err != nil || s.Compact(revision) != nil {
		t.Fatal("cannot write and compact:", err)
	}
	watch := s.Watch("", 1)
	for range 2 {
		_, err = watch.Next(-1)
		expectError(t, "OUT_OF_RANGE", err)
	}
}

func TestATimeoutBelowAMillisecondIsATimeout(t *testing.T) {
	s := started(t)
	for i, wait := range []time.Duration{0, time.Microsecond} {
		session, err := s.Session(600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = s.Lock("l", session, wait); (err == nil) != (i == 0) {
			t.Errorf("session %d: %v", i, err)
		}
	}
}
