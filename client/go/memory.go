package orlop

/*
#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <orlop.h>

// Each thread reports in steps, so that concurrent requests do not contend for the total.
enum { REPORT_BYTES = 64 * 1024 };
static atomic_llong allocated;
static _Thread_local long long unreported;

static void *counting_resize(void *ctx, void *old, size_t size)
{
	void *block = NULL;

	unreported -= malloc_usable_size(old);
	if (size == 0)
		free(old);
	else
		block = realloc(old, size);
	unreported += malloc_usable_size(block);
	if (llabs(unreported) >= REPORT_BYTES) {
		allocated += unreported;
		unreported = 0;
	}
	return block;
}

static const struct orlop_allocator *counting_allocator(void)
{
	static const struct orlop_allocator counting = {.resize = counting_resize};

	return &counting;
}

static long long allocated_bytes(void) { return allocated; }
*/
import "C"

import (
	"runtime"
	"runtime/metrics"
	"sync"
)

// Go's collector does not see the C memory behind a handle, so it would let forgotten handles pile up. Therefore every client
// counts its allocations, and a collection starts when they have doubled.

// growthMin keeps a program with little memory from collecting often.
const growthMin = 16 << 20

var collector struct {
	sync.Mutex
	running bool
	least   int64 // of C's bytes since the last collection; its finalizers lower this afterwards
	goHeap  int64 // after the last collection. Its cost grows with this, so C may also grow by as much
}

func countingAllocator() *C.struct_orlop_allocator {
	return C.counting_allocator()
}

func allocatedInC() int64 {
	return int64(C.allocated_bytes())
}

// freeWhenForgotten sets the finalizer of a handle.
func freeWhenForgotten[T any](handle *T, free func(*T)) {
	runtime.SetFinalizer(handle, free)
	allocated := allocatedInC()
	collector.Lock()
	defer collector.Unlock()
	growth := allocated - collector.least
	if growth < 0 {
		collector.least = allocated
	} else if growth > growthMin && growth > collector.least && growth > collector.goHeap && !collector.running {
		collector.running, collector.least = true, allocated
		go collect()
	}
}

func collect() {
	runtime.GC()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	collector.Lock()
	defer collector.Unlock()
	collector.running, collector.goHeap = false, int64(heap[0].Value.Uint64())
}
