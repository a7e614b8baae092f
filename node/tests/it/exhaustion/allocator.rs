//! Counts the allocations of the other threads while one thread waits for them.

#![allow(unsafe_code, reason = "an allocator is an unsafe trait")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicIsize};

#[global_allocator]
static ALLOCATOR: Counting = Counting;
static IS_ON: AtomicBool = AtomicBool::new(false);
static HELD: AtomicIsize = AtomicIsize::new(0);
static PEAK: AtomicIsize = AtomicIsize::new(0);
static TOTAL: AtomicIsize = AtomicIsize::new(0);

thread_local! {
    static IS_CLIENT: Cell<bool> = const { Cell::new(false) };
}

/// Bytes that were allocated.
#[derive(Debug, Clone, Copy)]
pub(super) struct Allocated {
    pub(super) at_once: usize,
    pub(super) in_all: usize,
}

pub(super) fn measure<T>(wait: impl FnOnce() -> T) -> (T, Allocated) {
    IS_CLIENT.set(true);
    [&HELD, &PEAK, &TOTAL].iter().for_each(|counter| counter.store(0, Relaxed));
    IS_ON.store(true, Relaxed);
    let result = wait();
    IS_ON.store(false, Relaxed);
    (
        result,
        Allocated { at_once: PEAK.load(Relaxed).unsigned_abs(), in_all: TOTAL.load(Relaxed).unsigned_abs() },
    )
}

struct Counting;

fn record_size_change(before: usize, after: usize) {
    if IS_ON.load(Relaxed) && !IS_CLIENT.get() {
        let change = after.cast_signed() - before.cast_signed();
        PEAK.fetch_max(HELD.fetch_add(change, Relaxed) + change, Relaxed);
        TOTAL.fetch_add(change.max(0), Relaxed);
    }
}

// SAFETY: each method passes its arguments to the system's allocator, and counting allocates nothing.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        record_size_change(0, layout.size());
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        record_size_change(0, layout.size());
        // SAFETY: the caller keeps the same contract.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        record_size_change(layout.size(), size);
        // SAFETY: the caller keeps the same contract.
        unsafe { System.realloc(pointer, layout, size) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        record_size_change(layout.size(), 0);
        // SAFETY: the caller keeps the same contract.
        unsafe { System.dealloc(pointer, layout) }
    }
}
