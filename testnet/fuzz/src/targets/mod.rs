//! One module for each fuzz target. Each module's function `decoders` builds the target.

pub mod archives;
pub mod consensus_messages;
pub mod invitations;
pub mod payment_journal;
pub mod payment_lists;
pub mod peer_protocols;
pub mod proofs;
pub mod rpc_requests;
pub mod rpc_responses;
pub mod transactions;

use synod_hostile::Decoder;

/// A function that builds the decoders of a target.
pub type Decoders = fn() -> Vec<Decoder>;

/// Every target, with the name of its module and of its binary in `libfuzzer/`.
pub const ALL: [(&str, Decoders); 10] = [
    ("archives", archives::decoders),
    ("consensus_messages", consensus_messages::decoders),
    ("invitations", invitations::decoders),
    ("payment_journal", payment_journal::decoders),
    ("payment_lists", payment_lists::decoders),
    ("peer_protocols", peer_protocols::decoders),
    ("proofs", proofs::decoders),
    ("rpc_requests", rpc_requests::decoders),
    ("rpc_responses", rpc_responses::decoders),
    ("transactions", transactions::decoders),
];
