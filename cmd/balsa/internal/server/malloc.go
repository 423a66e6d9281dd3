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
*/
import "C"

// pebbleUsesMalloc means that Go does not count Pebble's caches and memtables.
const pebbleUsesMalloc = true

// limitMalloc makes glibc return large blocks to the system, and reuse small ones in all threads.
// Otherwise each thread that has read a large value keeps that memory.
func limitMalloc() { C.limit_malloc() }
