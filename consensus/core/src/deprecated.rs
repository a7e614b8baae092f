//! Deprecated aliases for names from earlier releases. The settings, faults and bookkeeping that they refer
//! to are in [`crate::committee`].

#![allow(missing_docs, reason = "each note names the replacement, which has the documentation")]

use synod_types::Slot;

use crate::committee::{Certificate, Committee, CommitteeProtocol, Config, MemberIndex, Quorums};
use crate::paxos::Paxos;
use crate::pbft::Pbft;
use crate::pbft::messages::{CarriedOver, Phase};
use crate::views::messages as views;
use crate::zab::{Zab, ZabEpoch, Zxid};

pub(crate) mod committee {
    #[deprecated(since = "0.4.0", note = "use `committee::timeout`, with `Measurements`")]
    pub mod pace {
        pub use crate::committee::timeout::Reach;

        pub type Surroundings = crate::committee::timeout::Measurements;
    }

    #[deprecated(since = "0.3.0", note = "use `committee::certificate`")]
    pub mod attestation {
        pub use crate::committee::certificate::{ATTESTATION_TAG, Attestation, Attested};
    }

    #[deprecated(since = "0.3.0", note = "use `committee::fault`")]
    pub mod evidence {
        pub use crate::committee::fault::{Evidence, SignedStatement};
        pub use crate::views::evidence::STATEMENT_LIMIT;
    }

    #[deprecated(since = "0.3.0", note = "use `committee::certificate`")]
    pub mod signatures {
        pub use crate::committee::certificate::Signatures;
    }
}

/// The deprecated names that `paxos`, `pbft` and `zab` re-export.
pub(crate) mod protocol {
    #[deprecated(since = "0.3.0", note = "use `committee::config`")]
    pub mod config {
        pub use crate::committee::config::{Config, Limits};
    }

    #[deprecated(since = "0.3.0", note = "use `committee::Fault`")]
    pub type Fault = crate::committee::Fault;
}

macro_rules! bookkeeping {
    ($($protocol:ty),*) => {$(
        impl $protocol {
            #[deprecated(since = "0.3.0", note = "use `common().me()`")]
            pub fn me(&self) -> Option<MemberIndex> {
                self.common().me()
            }

            #[deprecated(since = "0.3.0", note = "use `common().executed()`")]
            pub fn executed(&self) -> Slot {
                self.common().executed()
            }

            #[deprecated(since = "0.3.0", note = "use `common().end_certificate()`")]
            pub fn end_certificate(&self) -> Option<&Certificate> {
                self.common().end_certificate()
            }

            #[deprecated(since = "0.3.0", note = "use `common().halted()`")]
            pub fn halted(&self) -> Option<&str> {
                self.common().halted()
            }

            #[deprecated(since = "0.3.0", note = "use `slots()` and `common().sizes()`")]
            pub fn sizes(&self) -> [usize; 4] {
                let [bodies, wanted, attestations] = self.common().sizes();
                [self.slots(), bodies, wanted, attestations]
            }
        }
    )*};
}

bookkeeping!(Paxos, Pbft, Zab);

impl Committee {
    #[deprecated(since = "0.3.0", note = "use `quorum()` and `faults()`")]
    pub fn quorums(&self) -> Quorums {
        Quorums::new(self.len(), self.record().model)
            .expect("a committee's size was checked when it was made")
    }
}

impl Config {
    #[deprecated(since = "0.3.0", note = "read `limits.window` after `Pbft::configure`")]
    pub fn window(&self) -> u64 {
        Pbft::configure(self.clone()).limits.window
    }
}

impl Zxid {
    #[deprecated(since = "0.3.0", note = "write `Zxid { epoch, counter: 1 }`")]
    pub fn first_of(epoch: ZabEpoch) -> Self {
        Self { epoch, counter: 1 }
    }
}

// These two are methods of traits now. They carry no warning, because it would also hit callers of the traits.

impl CarriedOver {
    /// Returns the slot of the stable checkpoint's certificate.
    pub fn stable_slot(&self) -> Slot {
        views::Carried::stable_slot(self)
    }
}

impl Phase {
    /// Returns the signature domain tag of this phase's votes.
    pub fn tag(self) -> &'static [u8] {
        views::Phase::tag(self)
    }
}
