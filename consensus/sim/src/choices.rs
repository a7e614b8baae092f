//! Makes nondeterminism an explicit input. A run depends only on the choices that it requests, so a test can
//! enumerate every run.
//!
//! Code that must tolerate any Byzantine behaviour or delay calls [`Choices::one_of`]. [`Choices::every`]
//! repeats the run until all sequences of choices have been tried. If there are too many, [`Choices::seeded`]
//! samples them at random.

use synod_consensus_core::Random;

/// The source of all nondeterministic choices in one simulation run.
#[derive(Debug, Clone)]
pub struct Choices {
    /// The choices made in this run, each with the number of options that were available.
    taken: Vec<(usize, usize)>,
    asked: usize,
    random: Option<Random>,
}

impl Choices {
    /// Creates a source that draws every choice at random from `seed`.
    pub fn seeded(seed: u64) -> Self {
        Self { taken: Vec::new(), asked: 0, random: Some(Random::new(seed)) }
    }

    /// Creates a source that replays the given choices, each paired with its number of options.
    pub(crate) fn replaying(taken: Vec<(usize, usize)>) -> Self {
        Self { taken, asked: 0, random: None }
    }

    /// Calls `run` once for each possible sequence of choices, and returns the number of runs.
    ///
    /// # Panics
    /// Panics if more than `limit` runs are needed, because an incomplete search proves nothing.
    pub fn every(limit: u64, mut run: impl FnMut(&mut Self)) -> u64 {
        let mut choices = Self { taken: Vec::new(), asked: 0, random: None };
        let mut runs = 0;
        loop {
            assert!(runs < limit, "more than {limit} runs");
            run(&mut choices);
            runs += 1;
            if !choices.advance() {
                return runs;
            }
        }
    }

    /// Returns the next choice, a number below `options`.
    ///
    /// # Panics
    /// Panics if there are no options, or if a replayed run offers a different number of options than before.
    pub fn one_of(&mut self, options: usize) -> usize {
        assert!(options > 0, "a choice needs an option");
        if let Some(random) = &mut self.random {
            return random.below(options as u64) as usize;
        }
        if self.asked == self.taken.len() {
            self.taken.push((0, options));
        }
        let (answer, of) = self.taken[self.asked];
        assert_eq!(of, options, "a run depends on its choices alone");
        self.asked += 1;
        answer
    }

    /// Moves to the next sequence of choices in depth-first order. Returns `false` after the last sequence.
    fn advance(&mut self) -> bool {
        self.asked = 0;
        while let Some((answer, of)) = self.taken.pop() {
            if answer + 1 < of {
                self.taken.push((answer + 1, of));
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exhaustive_search_visits_every_sequence_of_choices_once() {
        let mut seen = Vec::new();
        // The second question depends on the first answer.
        let runs = Choices::every(100, |choices| {
            let first = choices.one_of(3);
            let second = if first == 1 { choices.one_of(2) } else { 0 };
            seen.push((first, second));
        });
        assert_eq!((runs, seen), (4, vec![(0, 0), (1, 0), (1, 1), (2, 0)]));
    }

    #[test]
    #[should_panic(expected = "more than 7 runs")]
    fn exhaustive_search_panics_when_it_exceeds_its_run_limit() {
        Choices::every(7, |choices| {
            choices.one_of(8);
        });
    }
}
