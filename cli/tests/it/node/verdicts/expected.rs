//! The columns of the table: the verdicts that each kind of node must give in each state of the chain.

use super::Fault;
use super::alerts::{self, Alert};
use crate::support::consortium::Consortium;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Chain {
    /// All members take part.
    Whole,
    /// A member is missing, and the committee can spare another.
    Degraded,
    /// The committee needs all the members that are left.
    AtQuorum,
    Halted,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Role {
    /// A member without a fault.
    Member,
    /// A follower that is connected to members.
    Follower,
    /// A follower that reaches only another follower.
    IndirectFollower,
    Faulty(Fault),
}

pub(super) struct Verdicts {
    /// Whether `/ready`, `/ready/voting` and `synod doctor` pass.
    pub(super) ready: bool,
    /// Whether `to-stop` passes, or `None` if both verdicts are allowed.
    pub(super) to_stop: Option<bool>,
    doctor_phrase: &'static str,
    /// All the alerts whose conditions hold.
    alerts: &'static [Alert],
}

impl Verdicts {
    #[rustfmt::skip]
    pub(super) fn expected(role: Role, chain: Chain) -> Self {
        use Alert::{MemberMissing, NodeDown, NodeNotReady, NodeStalled, QuorumLost};
        use Chain::{AtQuorum, Degraded, Halted, Whole};
        use Role::{Faulty, Follower, IndirectFollower, Member};
        const NO_QUORUM: &[Alert] = &[NodeNotReady, MemberMissing, QuorumLost];

        let (ready, to_stop, doctor_phrase, alerts): (_, _, _, &[Alert]) = match (role, chain) {
            (Member | Follower, Whole)      => (true,  Some(true),  "✓",                      &[]),
            (Member, Degraded)              => (true,  Some(true),  "continues without",      &[MemberMissing]),
            (Member, AtQuorum)              => (true,  Some(false), "if one more fails",      &[MemberMissing]),
            (Member, Halted)                => (false, Some(false), "members take part",      NO_QUORUM),
            (Follower, Degraded | AtQuorum) => (true,  Some(true),  "continues without",      &[MemberMissing]),
            (Follower, Halted)              => (false, Some(true),  "members take part",      NO_QUORUM),
            (IndirectFollower, Halted)      => (false, Some(true),  "cannot see the members", &[NodeNotReady]),
            (IndirectFollower, _)           => (true,  Some(true),  "cannot see the members", &[]),
            (Faulty(Fault::Crashed), _)     => (false, Some(false), "does not answer",        &[NodeDown]),
            (Faulty(Fault::Hung), _)        => (false, None,        "does not respond",       &[NodeNotReady, NodeStalled]),
            (Faulty(Fault::CutOff), _)      => (false, None,        "1 of",                   NO_QUORUM),
        };
        Self { ready, to_stop, doctor_phrase, alerts }
    }

    /// Queries a node, and describes the first of its verdicts that differs.
    pub(super) fn compare(&self, net: &Consortium, node: usize) -> Result<(), String> {
        for path in ["/ready", "/ready/voting"] {
            if net.passes(node, path) != self.ready {
                return Err(format!("{path} responds with {}", net.get(node, path)));
            }
        }
        let mut alerts = alerts::active_alerts(&net.get(node, "/metrics"));
        // What a stalled node knows about the committee may be out of date.
        if alerts.contains(&Alert::NodeStalled) {
            alerts.retain(|alert| ![Alert::MemberMissing, Alert::QuorumLost].contains(alert));
        }
        if alerts != self.alerts {
            return Err(format!("the alerts are {alerts:?} instead of {:?}", self.alerts));
        }
        // An orchestrator must not restart a node that runs.
        if self.alerts != [Alert::NodeDown]
            && !(net.passes(node, "/health") && net.passes(node, "/ready/started"))
        {
            return Err("/health or /ready/started fails".to_owned());
        }
        if let Some(may_stop) = self.to_stop {
            let probed = net.probe(node, &["to-stop"]);
            if (probed.code == 0) != may_stop {
                return Err(format!("to-stop ends with {probed:?}"));
            }
        }
        let doctor = net.home.run(&["doctor", "--rpc", &net.rpc(node)]);
        let doctor_text = format!("{}{}", doctor.stdout, doctor.stderr);
        let denies_halt =
            self.alerts.contains(&Alert::QuorumLost) && doctor_text.contains("committee continues");
        if (doctor.code == 0) != self.ready || !doctor_text.contains(self.doctor_phrase) || denies_halt {
            return Err(format!("doctor ends with {doctor:?}"));
        }
        Ok(())
    }
}
