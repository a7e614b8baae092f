//! Adjusts the simulator's options to what the chosen protocol supports, and explains each option that cannot
//! be applied.
//!
//! A Byzantine fault in `--only` implies at least one Byzantine member. With `--json`, the explanations are
//! in `warnings`.

use std::ops::RangeInclusive;

use super::report::{Options, Subject, Timing};
use super::swarm::{Fault, Swarm};

/// The faults that are injected at the end of a run regardless of its seed, so that every run tests recovery.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ending {
    /// Whether to isolate the leader or partition the miners, which forces a view change or a reorganisation.
    pub(crate) cuts: bool,
    /// True if honest members are crashed permanently at the end of the simulation, until only a quorum is
    /// left.
    pub(crate) crashes: bool,
    /// Whether to drop the announcement of the last mined block.
    pub(crate) loses: bool,
}

impl Subject {
    /// Returns the range of node counts with which this protocol can be simulated.
    pub(crate) fn node_count_range(self) -> RangeInclusive<usize> {
        match self {
            Self::Pow => 1..=64,
            Self::Pbft | Self::Bpcon => 4..=32,
            Self::Switching => 5..=5,
            Self::Paxos | Self::Zab | Self::FastPaxos | Self::EPaxos => 1..=32,
        }
    }
}

impl Options {
    /// Returns the options adjusted to what the simulator supports, and a warning for each option that was
    /// changed or dropped.
    pub fn fitted(&self) -> (Self, Vec<String>) {
        let mut fitted = self.clone();
        let mut misfits = Vec::new();
        fitted.adjust_node_count(&mut misfits);
        fitted.adjust_byzantine_count(&mut misfits);
        if self.subject == Subject::Pow && fitted.timing.take().is_some() {
            misfits.push(
                "--timing is left out: it is for committees; `synod sim table --only pow` varies it"
                    .to_owned(),
            );
        }
        if self.blocks == 0 {
            fitted.blocks = 1;
            misfits.push("--blocks 0 cannot apply: the faults end at block 1".to_owned());
        }
        for fault in self.only.iter().flatten() {
            if let Some(reason) = fitted.why_impossible(*fault) {
                misfits.push(format!("--only {} is left out: {reason}", fault.name()));
                fitted.only.iter_mut().for_each(|only| only.retain(|kept| kept != fault));
            }
        }
        let has_lies = Fault::ALL.iter().any(|fault| fault.is_lie() && fitted.allows(*fault));
        if let Some(liars) = fitted.byzantine.take_if(|liars| *liars > 0 && !has_lies) {
            misfits.push(format!(
                "--byzantine {liars} is left out: the faults include no lie, such as equivocate"
            ));
        }
        (fitted, misfits)
    }

    fn adjust_node_count(&mut self, misfits: &mut Vec<String>) {
        let name = self.subject.name();
        let sizes = self.subject.node_count_range();
        let Some(asked) = self.nodes.filter(|nodes| !sizes.contains(nodes)) else { return };
        let nodes = asked.clamp(*sizes.start(), *sizes.end());
        let reason = match self.subject {
            _ if asked > nodes => format!("{name} is simulated with at most {nodes}"),
            Subject::Pbft | Subject::Bpcon => {
                format!("{name} needs at least 4 members to tolerate one Byzantine member")
            }
            _ => format!("{name} needs at least {nodes}"),
        };
        misfits.push(format!("--nodes {asked} cannot apply, and {nodes} run instead: {reason}"));
        self.nodes = Some(nodes);
    }

    fn adjust_byzantine_count(&mut self, misfits: &mut Vec<String>) {
        let Some(liars) = self.byzantine.filter(|liars| *liars > 0) else { return };
        if !matches!(self.subject, Subject::Pbft | Subject::Bpcon) {
            self.byzantine = None;
            let mut sentence = format!("--byzantine {liars} is left out: it is for pbft and bpcon");
            if self.subject == Subject::Pow {
                sentence += "; an attacker comes with faults such as selfish";
            }
            return misfits.push(sentence);
        }
        let sizes = self.subject.node_count_range();
        // The seed could otherwise select fewer members than the requested number of Byzantine members.
        if self.nodes.is_none() && liars > *sizes.start() {
            self.nodes = Some((3 * liars.min(*sizes.end()) + 1).min(*sizes.end()));
        }
        if let Some(nodes) = self.nodes.filter(|nodes| liars > *nodes) {
            misfits.push(format!(
                "--byzantine {liars} cannot apply: there are {nodes} members, and all of them lie"
            ));
            self.byzantine = Some(nodes);
        }
    }

    /// Returns the reason why a kind of fault cannot occur with these options, or `None` if it can occur.
    fn why_impossible(&self, fault: Fault) -> Option<String> {
        let name = self.subject.name();
        let is_mined = self.subject == Subject::Pow;
        let is_cut = matches!(fault, Fault::Partition | Fault::OneWay);
        Some(match fault {
            _ if self.without.contains(&fault) => "--without names it, too".to_owned(),
            _ if is_mined && !fault.is_of_miners() => "it is a fault of committees".to_owned(),
            Fault::Rot if is_mined && !self.real => "it needs --ledger real".to_owned(),
            _ if is_mined => return None,
            _ if !fault.is_of_committees() => "it is simulated under proof of work only".to_owned(),
            _ if fault.is_lie() && self.subject.is_of_crashes() => format!(
                "{name} assumes that members do not lie, and nobody lies here; `synod sim table` shows what liars do"
            ),
            _ if fault.is_lie() && self.byzantine == Some(0) => "with --byzantine 0 nobody lies".to_owned(),
            _ if fault.breaks_synchrony() && self.timing == Some(Timing::Synchronous) => {
                "a synchronous network delivers every message in time".to_owned()
            }
            _ if is_cut && self.nodes == Some(1) => "one member has no links".to_owned(),
            Fault::Wipe if self.nodes.is_some_and(|nodes| nodes < 3) => {
                "fewer than 3 members tolerate no lost disk".to_owned()
            }
            _ => return None,
        })
    }

    /// True if the `--only` and `--without` options allow the simulator to inject this kind of fault.
    pub(crate) fn allows(&self, fault: Fault) -> bool {
        self.only.as_ref().is_none_or(|only| only.contains(&fault)) && !self.without.contains(&fault)
    }

    /// True if the `only` option requests a fault for which `is_of_kind` holds.
    pub(crate) fn requests_fault_kind(&self, is_of_kind: fn(Fault) -> bool) -> bool {
        self.only.iter().flatten().any(|fault| is_of_kind(*fault) && self.allows(*fault))
    }

    /// Returns the faults to inject: those in the `only` option if it is set, and otherwise the randomly
    /// `drawn` faults.
    pub(crate) fn faults_to_inject(&self, drawn: Swarm) -> Swarm {
        self.only.as_ref().map_or(drawn, |only| Swarm::only(only).without(&self.without))
    }

    /// Returns which of the closing faults, with which every simulation tests recovery, are allowed by these
    /// options.
    pub(crate) fn allowed_closing_faults(&self) -> Ending {
        Ending {
            cuts: self.allows(Fault::Partition) && self.timing != Some(Timing::Synchronous),
            crashes: self.allows(Fault::Crash),
            loses: self.allows(Fault::Loss),
        }
    }
}

/// Scales a simulation's time or event limit in proportion to `blocks`, if more blocks than the default were
/// requested.
pub(crate) fn scale_limit_to_blocks(limit: u64, blocks: u64) -> u64 {
    limit.max(limit.saturating_mul(blocks) / Options::BLOCKS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Report, run};

    fn only(subject: Subject, seed: u64, faults: &[Fault]) -> Options {
        Options { only: Some(faults.to_vec()), trace: true, ..Options::of(subject, seed) }
    }

    fn run_without_violation(options: &Options) -> Report {
        let report = run(options);
        assert_eq!(report.violation, None, "{}", report.command);
        report
    }

    #[test]
    fn each_inapplicable_option_is_reported_and_adjusted() {
        let pbft = Options::pbft(1);
        let pow = Options::seed(1);
        for (options, expected_warning) in [
            (Options { nodes: Some(3), ..pbft.clone() }, "--nodes 3 cannot apply, and 4 run"),
            (Options { nodes: Some(99), ..pow.clone() }, "at most 64"),
            (Options { nodes: Some(4), byzantine: Some(5), ..pbft.clone() }, "there are 4 members"),
            (Options { byzantine: Some(1), ..pow.clone() }, "it is for pbft and bpcon"),
            (Options { timing: Some(Timing::Asynchronous), ..pow.clone() }, "--timing is left out"),
            (Options { blocks: 0, ..pow }, "--blocks 0"),
            (only(Subject::Paxos, 1, &[Fault::Equivocate]), "nobody lies here"),
            (only(Subject::Pow, 1, &[Fault::Twins]), "a fault of committees"),
            (only(Subject::Pow, 1, &[Fault::Rot]), "--ledger real"),
            (only(Subject::Pbft, 1, &[Fault::Selfish]), "proof of work only"),
            (Options { byzantine: Some(0), ..only(Subject::Pbft, 1, &[Fault::Twins]) }, "--byzantine 0"),
            (Options { byzantine: Some(1), ..only(Subject::Pbft, 1, &[Fault::Loss]) }, "no lie"),
            (Options { without: vec![Fault::Loss], ..only(Subject::Zab, 1, &[Fault::Loss]) }, "--without"),
            (
                Options { timing: Some(Timing::Synchronous), ..only(Subject::Zab, 1, &[Fault::Loss]) },
                "in time",
            ),
        ] {
            let (fitted, misfits) = options.fitted();
            assert!(
                misfits.len() == 1 && misfits[0].contains(expected_warning),
                "{expected_warning}: {misfits:?}"
            );
            assert_eq!(fitted.fitted(), (fitted.clone(), Vec::new()), "{expected_warning}");
        }
        assert_eq!(pbft.fitted(), (pbft.clone(), Vec::new()));
    }

    #[test]
    fn a_run_injects_only_the_requested_faults() {
        for subject in [Subject::Pow, Subject::Pbft, Subject::Paxos] {
            for (seed, faults) in
                [(1, &[][..]), (1, &[Fault::Delay]), (2, &[Fault::Delay]), (3, &[Fault::Delay])]
            {
                let report = run_without_violation(&only(subject, seed, faults));
                assert_eq!(report.faults, faults, "{}", report.command);
                let is_fault =
                    |line: &&String| [" cut ", "parted", "loses power"].iter().any(|it| line.contains(it));
                assert_eq!(report.trace.iter().find(is_fault), None, "{}", report.command);
            }
        }
        assert!(only(Subject::Pow, 1, &[]).command().contains(" --only none "));
    }

    #[test]
    fn requesting_a_byzantine_fault_adds_a_byzantine_member() {
        for seed in 0..4 {
            let report =
                run_without_violation(&Options { blocks: 8, ..only(Subject::Pbft, seed, &[Fault::Twins]) });
            assert_eq!(report.faults, [Fault::Twins], "{}", report.command);
        }
        let honest = run_without_violation(&Options { byzantine: Some(0), blocks: 2, ..Options::pbft(1) });
        assert!(!honest.faults.iter().any(|fault| fault.is_lie()), "{:?}", honest.faults);
    }

    #[test]
    fn fault_injection_ends_at_the_requested_height() {
        let short = run_without_violation(&Options { blocks: 2, ..only(Subject::Paxos, 1, &[]) });
        assert!((2..10).contains(&short.blocks), "{}", short.blocks);
        // An ordinary run's time ends after 120 mined blocks.
        let long =
            run_without_violation(&Options { blocks: 200, nodes: Some(2), ..only(Subject::Pow, 1, &[]) });
        assert_eq!(long.healed_height, Some(200));
    }
}
