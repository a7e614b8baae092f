//! Supports mutation testing with named mutants, which are deliberate bugs that the tests must detect.
//!
//! In release builds, `mutant!("pow-2-height")` is the constant `false`, so the faulty branch is compiled
//! out. Only a crate built with its `mutants` feature calls [`active`]. Each thread has at most one active
//! mutant.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

thread_local! {
    static ACTIVE: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Returns true if the mutant (deliberate bug) `id` is enabled on this thread.
pub fn active(id: &str) -> bool {
    ACTIVE.with_borrow(|active| active.as_deref() == Some(id))
}

/// Returns a different number on every call. The deliberate bugs of mutation tests use it to imitate
/// nondeterminism, such as a hash map's random seed.
pub fn disorder() -> u64 {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    CALLS.fetch_add(1, Ordering::Relaxed)
}

/// Runs `body` with the mutant (deliberate bug) `id` enabled on this thread.
pub fn with<R>(id: &str, body: impl FnOnce() -> R) -> R {
    /// A guard that turns the deliberate bug off when it is dropped, so that the bug is also turned off if
    /// the test body panics.
    struct Off;
    impl Drop for Off {
        fn drop(&mut self) {
            ACTIVE.set(None);
        }
    }
    ACTIVE.set(Some(id.to_owned()));
    let _off = Off;
    body()
}

/// Evaluates to true if the named mutant (deliberate bug) is enabled. Without the calling crate's `mutants`
/// feature, this is the constant `false`.
#[doc(hidden)]
#[macro_export]
macro_rules! mutant {
    ($id:literal) => {{
        #[cfg(feature = "mutants")]
        {
            $crate::mutant::active($id)
        }
        #[cfg(not(feature = "mutants"))]
        {
            false
        }
    }};
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_mutant_is_on_only_inside_its_scope() {
        assert!(!super::active("a"));
        super::with("a", || {
            assert!(super::active("a"));
            assert!(!super::active("b"));
        });
        assert!(!super::active("a"));
        let died = std::panic::catch_unwind(|| super::with("a", || panic!("caught")));
        assert!(died.is_err() && !super::active("a"));
    }
}
