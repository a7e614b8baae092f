//! Restores the order of batches whose signatures are verified in parallel.
//!
//! Verification threads finish in any order. A batch leaves the pipeline only after all earlier batches, so
//! the mempool sees a sender's nonces, and the replacements of one nonce, in their original order.

use std::collections::VecDeque;

use crossbeam_channel::{Receiver, bounded};
use synod_pool::verify::Verdicts;

/// The batches that are being verified, oldest first. `T` is the caller's description of a batch.
pub(super) struct Pipeline<T> {
    batches: VecDeque<(T, Receiver<Verdicts>)>,
}

impl<T> Default for Pipeline<T> {
    fn default() -> Self {
        Self { batches: VecDeque::new() }
    }
}

impl<T> Pipeline<T> {
    /// Returns the number of batches in the pipeline.
    pub(super) fn len(&self) -> usize {
        self.batches.len()
    }

    /// Adds a batch whose results will arrive on `verdicts`.
    pub(super) fn push(&mut self, batch: T, verdicts: Receiver<Verdicts>) {
        self.batches.push_back((batch, verdicts));
    }

    /// Adds a batch that the caller has verified itself. The batch still waits for the earlier batches.
    pub(super) fn push_verified(&mut self, batch: T, verdicts: Verdicts) {
        let (sender, receiver) = bounded(1);
        assert!(sender.try_send(verdicts).is_ok(), "a new channel has capacity for one message");
        self.push(batch, receiver);
    }

    /// Returns the channel that becomes ready when the oldest batch is verified.
    pub(super) fn oldest(&self) -> Option<&Receiver<Verdicts>> {
        self.batches.front().map(|(_, verdicts)| verdicts)
    }

    /// Removes the oldest batch if it is verified, and returns it with its results.
    pub(super) fn pop_verified(&mut self) -> Option<(T, Verdicts)> {
        let verdicts = self.oldest()?.try_recv().ok()?;
        let (batch, _) = self.batches.pop_front()?;
        Some((batch, verdicts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verified_batch_waits_for_all_earlier_batches() {
        let mut pipeline = Pipeline::default();
        let (finish_first, first) = bounded(1);
        let (finish_second, second) = bounded(1);
        pipeline.push("first", first);
        pipeline.push("second", second);
        pipeline.push_verified("third", Vec::new());

        assert!(finish_second.send(Vec::new()).is_ok());
        assert_eq!(pipeline.pop_verified(), None);

        assert!(finish_first.send(Vec::new()).is_ok());
        let order: Vec<_> = std::iter::from_fn(|| pipeline.pop_verified()).map(|(name, _)| name).collect();
        assert_eq!(order, ["first", "second", "third"]);
    }
}
