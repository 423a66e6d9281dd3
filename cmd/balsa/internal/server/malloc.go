//go:build cgo

package server

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

static void limit_malloc(void) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, 128 << 10);
	mallopt(M_ARENA_MAX, 1);
#endif
}

static void trim_malloc(void) {
#ifdef __GLIBC__
	malloc_trim(0);
#endif
}
*/
import "C"

import (
	"context"
	"fmt"
	"os"
	"time"
)

// pebbleUsesMalloc means that Go does not count Pebble's caches and memtables.
const pebbleUsesMalloc = true

// limitMalloc makes glibc return large blocks to the system, and reuse small ones in all threads.
// Otherwise each thread that has read a large value keeps that memory.
func limitMalloc() { C.limit_malloc() }

// watchMalloc calls trimMalloc every second.
func (b budget) watchMalloc(ctx context.Context) {
	for {
		select {
		case <-afterAbout(time.Second):
			b.trimMalloc()
		case <-ctx.Done():
			return
		}
	}
}

// trimMalloc returns the free pages between small blocks to the system. glibc would keep them, and
// after a few compactions they exceed the cache of a small node. Pebble cannot allocate meanwhile,
// so a node that uses less than half of its budget keeps them.
func (b budget) trimMalloc() {
	if residentMemory() > b.total/2 {
		C.trim_malloc()
	}
}

// residentMemory returns the resident memory of the process in bytes, or 0 if it cannot read /proc.
func residentMemory() int {
	statm, _ := os.ReadFile("/proc/self/statm")
	var pages, residentPages int
	_, _ = fmt.Sscan(string(statm), &pages, &residentPages)
	return residentPages * os.Getpagesize()
}
