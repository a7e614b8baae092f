//! Runs two independent computations, optionally in parallel.

/// Runs two independent computations and returns both results. If `threaded` is true, `first` runs in
/// parallel on a new thread.
pub(crate) fn run_both<A: Send, B>(
    threaded: bool,
    first: impl FnOnce() -> A + Send,
    second: impl FnOnce() -> B,
) -> (A, B) {
    if !threaded {
        return (first(), second());
    }
    std::thread::scope(|scope| {
        let first = scope.spawn(first);
        let second = second();
        (first.join().expect("it does not panic"), second)
    })
}
