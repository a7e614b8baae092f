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
        // A failed read of the account database unwinds, and must do so on the calling thread too.
        (first.join().unwrap_or_else(|payload| std::panic::resume_unwind(payload)), second)
    })
}
