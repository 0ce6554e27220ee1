// Bounds the memory in which rows travel through a query.
//
// DuckDB's own memory limit does not see the vectors of rows, nor their strings and lists.
// Here large ones are counted, and refused beyond a bound. DuckDB reports that as an error
// of the query.

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "heap.h"

enum {
	// Smaller allocations are neither counted nor refused. Much of DuckDB does not expect
	// them to fail, and with the fixed parts of vectors they are a few megabytes for each
	// query.
	large = 512 << 10,
	// One string, or the elements of one list, may take this part of the bound. Several
	// copies exist while functions compute.
	parts = 4,
};

static _Atomic int64_t used, bound;

int heap_take(int64_t size) {
	if (size < large) return 1;
	if (atomic_fetch_add(&used, size) + size <= atomic_load(&bound)) return 1;
	atomic_fetch_sub(&used, size);
	return 0;
}

void heap_give(int64_t size) {
	if (size >= large) atomic_fetch_sub(&used, size);
}

void heap_grow(int64_t by) { atomic_fetch_add(&bound, by); }

static int refused(uint64_t size) { return size >= large && size > (uint64_t)atomic_load(&bound) / parts; }

// The head of an object of DuckDB's class Allocator.
struct allocator {
	unsigned char *(*allocate)(void *data, uint64_t size);
	void (*free)(void *data, unsigned char *p, uint64_t size);
	unsigned char *(*reallocate)(void *data, unsigned char *p, uint64_t old, uint64_t size);
};

// Members of that class, by their C++ names: Get, DefaultAllocatorReference,
// DefaultAllocate, DefaultFree and DefaultReallocate.
extern struct allocator *_ZN6duckdb9Allocator3GetERNS_13ClientContextE(void *context);
extern struct allocator **_ZN6duckdb9Allocator25DefaultAllocatorReferenceEv(void);
extern unsigned char *_ZN6duckdb9Allocator15DefaultAllocateEPNS_20PrivateAllocatorDataEm(void *, uint64_t);
extern void _ZN6duckdb9Allocator11DefaultFreeEPNS_20PrivateAllocatorDataEPhm(void *, unsigned char *, uint64_t);
extern unsigned char *_ZN6duckdb9Allocator17DefaultReallocateEPNS_20PrivateAllocatorDataEPhmm(void *, unsigned char *, uint64_t, uint64_t);

// A large allocation is a mapping of its own, which goes back to the system at once:
// DuckDB's allocator would keep it for a while. It begins with its size. What follows is
// headBytes after a cache line, where DuckDB's allocator puts nothing large.
enum { headBytes = 16, lineBytes = 64 };

static int is_mapped(const unsigned char *p, uint64_t size) { return size >= large && (uintptr_t)p % lineBytes == headBytes; }

static unsigned char *allocate(void *data, uint64_t size) {
	if (size < large) return _ZN6duckdb9Allocator15DefaultAllocateEPNS_20PrivateAllocatorDataEm(data, size);
	if (refused(size) || !heap_take(size)) return NULL;
	uint64_t *head = mmap(NULL, headBytes + size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (head == MAP_FAILED) {
		heap_give(size);
		return NULL;
	}
	*head = size;
	return (unsigned char *)head + headBytes;
}

static void release(void *data, unsigned char *p, uint64_t size) {
	if (!is_mapped(p, size)) {
		_ZN6duckdb9Allocator11DefaultFreeEPNS_20PrivateAllocatorDataEPhm(data, p, size);
		return;
	}
	uint64_t *head = (uint64_t *)(p - headBytes);
	heap_give(*head);
	munmap(head, headBytes + *head);
}

static unsigned char *reallocate(void *data, unsigned char *p, uint64_t old, uint64_t size) {
	if (size < large && !is_mapped(p, old)) return _ZN6duckdb9Allocator17DefaultReallocateEPNS_20PrivateAllocatorDataEPhmm(data, p, old, size);
	unsigned char *moved = allocate(data, size);
	if (!moved) return NULL;
	memcpy(moved, p, old < size ? old : size);
	release(data, p, old);
	return moved;
}

static int is_untouched(const struct allocator *a) {
	return a->allocate == _ZN6duckdb9Allocator15DefaultAllocateEPNS_20PrivateAllocatorDataEm &&
	       a->free == _ZN6duckdb9Allocator11DefaultFreeEPNS_20PrivateAllocatorDataEPhm &&
	       a->reallocate == _ZN6duckdb9Allocator17DefaultReallocateEPNS_20PrivateAllocatorDataEPhmm;
}

int heap_bound(void) {
	struct allocator *a = *_ZN6duckdb9Allocator25DefaultAllocatorReferenceEv();
	if (a->allocate == allocate) return 1;
	if (!is_untouched(a)) return 0;
	*a = (struct allocator){allocate, release, reallocate};
	return 1;
}

// The allocator of a database serves its memory limit, but also the strings and lists that
// functions make, which that limit does not see. The two cannot be told apart here. So its
// large allocations have a total of their own, which is above the limit.
static _Atomic int64_t database_used;

enum {
	// In multiples of the bound. The memory limit is 3.
	database_total = 4,
	database_single = 2,
};

static int64_t counted(uint64_t size) { return size >= large ? size : 0; }

// database_resize counts an allocation's change of size. It returns 0 if that is refused.
static int database_resize(uint64_t old, uint64_t size) {
	int64_t growth = counted(size) - counted(old);
	if (growth == 0) return 1;
	int64_t total = atomic_fetch_add(&database_used, growth) + growth, unit = atomic_load(&bound);
	if (growth < 0) return 1;
	if (total <= database_total * unit && counted(size) <= database_single * unit) return 1;
	atomic_fetch_sub(&database_used, growth);
	return 0;
}

static unsigned char *allocate_limited(void *data, uint64_t size) {
	if (!database_resize(0, size)) return NULL;
	unsigned char *p = _ZN6duckdb9Allocator15DefaultAllocateEPNS_20PrivateAllocatorDataEm(data, size);
	if (!p) database_resize(size, 0);
	return p;
}

static void release_limited(void *data, unsigned char *p, uint64_t size) {
	_ZN6duckdb9Allocator11DefaultFreeEPNS_20PrivateAllocatorDataEPhm(data, p, size);
	database_resize(size, 0);
}

static unsigned char *reallocate_limited(void *data, unsigned char *p, uint64_t old, uint64_t size) {
	if (!database_resize(old, size)) return NULL;
	unsigned char *moved = _ZN6duckdb9Allocator17DefaultReallocateEPNS_20PrivateAllocatorDataEPhmm(data, p, old, size);
	if (!moved) atomic_fetch_sub(&database_used, counted(size) - counted(old));
	return moved;
}

int heap_bound_database(void *connection) {
	void *context = *(void **)connection; // the first member of class Connection points to it
	struct allocator *a = _ZN6duckdb9Allocator3GetERNS_13ClientContextE(context);
	if (!is_untouched(a)) return 0;
	*a = (struct allocator){allocate_limited, release_limited, reallocate_limited};
	return 1;
}

extern void _ZSt17__throw_bad_allocv(void) __attribute__((noreturn));

// operator new(size_t) and operator delete(void *): C++ lets a program replace them. The
// strings with which DuckDB's functions build their results come from here.
void *_Znwm(size_t size) {
	void *p = refused(size) ? NULL : malloc(size ? size : 1);
	if (p && heap_take(malloc_usable_size(p))) return p;
	free(p);
	_ZSt17__throw_bad_allocv();
}

void _ZdlPv(void *p) {
	if (p) heap_give(malloc_usable_size(p));
	free(p);
}
