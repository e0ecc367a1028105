package orlop

import (
	"context"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

// awaitCollection keeps the tests independent of how fast the collector runs.
func awaitCollection() {
	for running := true; running; time.Sleep(time.Millisecond) {
		collector.Lock()
		running = collector.running
		collector.Unlock()
	}
}

func TestForgottenHandlesDoNotPileUp(t *testing.T) {
	const valueBytes, rounds = 1 << 20, 150
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	s := must(Start("--unsafe-no-fsync"))
	defer s.Close()
	value, cache := strings.Repeat("v", valueBytes), s.Follow("k")
	must(s.Put("large", value))
	lasting, cancel := context.WithCancel(background)
	defer cancel()
	for name, forget := range map[string]func(){
		"view":        func() { must(cache.View(must(s.Put("k", value)), -1)) },
		"watch cache": func() { must(s.FollowContext(lasting, Key("large")).View(0, -1)) },
		"client": func() {
			must(Connect(Options{Endpoints: s.Endpoint()}).Follow("large").View(0, -1))
		},
	} {
		least, most := allocatedInC(), int64(0)
		for range rounds {
			forget()
			awaitCollection()
			if growth := allocatedInC() - least; growth < 0 {
				least += growth
			} else if growth > most {
				most = growth
			}
		}
		if most < valueBytes || most > rounds*valueBytes*2/3 {
			t.Errorf("%s: %d MiB", name, most>>20)
		}
	}
}

func TestAScanIsBoundedAndFreedWhenItsLoopIsLeft(t *testing.T) {
	s := must(Start("--unsafe-no-fsync"))
	defer s.Close()
	fill(&s.Client, 3000, 10000)
	before := allocatedInC()
	var scans []*Scan
	for i := range 20 {
		scans = append(scans, s.Scan(background, Get{Keys: Prefix("k/")}))
		equal(t, len(must(collected(scans[i].All(), 500))), 500)
	}
	if growth := allocatedInC() - before; growth > 8<<20 {
		t.Errorf("the scans that were left hold %d MiB", growth>>20)
	}
	for scan := s.Scan(background, Get{Keys: Prefix("k/")}); scan.Next(); {
		if growth := allocatedInC() - before; growth > 16<<20 || len(scan.page) > 1000 {
			t.Fatalf("a scan holds %d MiB and %d pairs", growth>>20, len(scan.page))
		}
	}
	runtime.KeepAlive(scans)
}

func TestAScanOfOnePageKeepsNothingInC(t *testing.T) {
	const count, bytesMax = 10_000, 100
	s := started(t)
	must(s.Put("k", "v"))
	scans, before := make([]*Scan, count), allocatedInC()
	for i := range scans {
		scans[i] = s.Scan(background, Get{Keys: Prefix("k")})
	}
	if each := (allocatedInC() - before) / count; each > bytesMax {
		t.Errorf("a scan keeps %d bytes", each)
	}
	for _, scan := range scans {
		equal(t, []any{scan.Next(), string(scan.Pair().Value), scan.Next(), scan.Err()}, []any{true, "v", false, nil})
	}
}
