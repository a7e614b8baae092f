//! The highest gas limit that an estimate tries.
//!
//! As in geth, the gas limit of a request is only one upper bound of the search. The others are the network's
//! limits and the sender's balance. An estimate that runs out of gas names the lowest bound, because raising any
//! other would not help.

use synod_types::genesis::Limits;

/// The lowest upper bound of an estimate, in gas, and its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GasCeiling {
    /// The network's limit for one transaction (EIP-7825), or else for a block.
    Network(u64),
    /// The gas that the sender can pay for at the request's price.
    Balance(u64),
    /// The gas limit in the request.
    Requested(u64),
}

impl GasCeiling {
    /// Returns the lowest bound. Among equal bounds, the one that is hardest to raise is chosen.
    pub(super) fn lowest(limits: &Limits, affordable: u64, requested: Option<u64>) -> Self {
        let network = limits.transaction_gas.unwrap_or(limits.block_gas).min(limits.block_gas).0;
        match requested {
            Some(requested) if requested < network.min(affordable) => Self::Requested(requested),
            _ if affordable < network => Self::Balance(affordable),
            _ => Self::Network(network),
        }
    }

    pub(super) fn gas(self) -> u64 {
        match self {
            Self::Network(gas) | Self::Balance(gas) | Self::Requested(gas) => gas,
        }
    }

    /// Returns the advice for a call that needs more gas than this ceiling.
    pub(super) fn advice(self) -> String {
        match self {
            Self::Network(gas) => {
                format!("this network limits a transaction to {gas} gas, so split the work")
            }
            Self::Balance(gas) => {
                format!("the sender can pay for only {gas} gas, so fund the sender or lower the gas price")
            }
            Self::Requested(_) => "raise the gas limit".to_owned(),
        }
    }
}
