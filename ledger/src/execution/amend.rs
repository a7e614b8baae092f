//! Amendments of the rules: whether they may follow the present ones, and what they change in the state.
//!
//! The amendments of a change take effect together or not at all. The block with the change still runs under the old
//! rules and lists. Only minted money is there at once.

use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::rules::{Amendment, NODES_LIMIT, RuleError, Settings};
use synod_types::{Height, U256};

use super::charge::MONEY_FITS;
use super::lists::{self, Register};
use super::{Payment, Rules};
use crate::state::{DiffBuilder, StateRead};

/// Everything that amendments depend on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constitution {
    /// The rules with one value each.
    pub settings: Settings,
    /// The listed nodes, and the age of the rules.
    pub register: Register,
    /// Whether it is a test network.
    pub testnet: bool,
    /// Whether a quorum may make money.
    pub mintable: bool,
    /// The money that was made since the genesis, in wei.
    pub issued: U256,
}

impl Constitution {
    /// That of the next block on `state`. `rules` are those in force there.
    pub fn of<S: StateRead + ?Sized>(rules: &Rules, state: &S) -> Self {
        let Rules { testnet, mintable, .. } = *rules;
        Self {
            settings: rules.settings(),
            register: Register::of(state),
            testnet,
            mintable,
            issued: state.system().issued,
        }
    }

    /// The constitution after amendments that hold from the block `since` on.
    pub fn amended(&self, amendments: &[Amendment], since: Height) -> Result<Self, RuleError> {
        let settings =
            self.settings.amended(amendments.iter().filter_map(Amendment::setting), self.testnet)?;
        let mut next = Self { settings, ..self.clone() };
        let changed =
            next.settings.each().into_iter().zip(self.settings.each()).filter(|(new, old)| new != old);
        next.register.since.extend(changed.map(|(setting, _)| (setting.key().to_owned(), since)));
        let nodes = &mut next.register.nodes;
        for amendment in amendments {
            match amendment {
                Amendment::AllowNode(name, id) => {
                    if let Some((other, _)) =
                        nodes.iter().find(|(other, (listed, _))| listed == id && *other != name)
                    {
                        return Err(RuleError::NodeIsListed(other.clone()));
                    }
                    nodes.insert(name.clone(), (*id, since));
                }
                Amendment::DenyNode(name) => drop(nodes.remove(name)),
                Amendment::Mint(..) if !self.mintable => return Err(RuleError::NotMintable),
                Amendment::Mint(_, wei) => next.issued = next.issued.saturating_add(*wei),
                _ => {}
            }
        }
        if nodes.len() > NODES_LIMIT {
            return Err(RuleError::TooManyNodes);
        }
        if next.issued.bit_len() > 128 {
            return Err(RuleError::TooMuchMoney);
        }
        Ok(next)
    }
}

/// Writes amendments whose result is `next`. `index` is their transaction's. Returns the minted money, as payments by
/// [`COMMITTEE_ADDRESS`].
pub(super) fn write<S: StateRead + ?Sized>(
    amendments: &[Amendment],
    next: &Constitution,
    since: Height,
    index: u32,
    changes: &mut DiffBuilder<'_, S>,
) -> Vec<Payment> {
    let mut minted = Vec::new();
    for amendment in amendments {
        match *amendment {
            Amendment::AllowAccount(account, role) => lists::allow(&account, role, since, changes),
            Amendment::DenyAccount(account) => lists::deny(&account, changes),
            Amendment::Mint(to, value) => {
                let account = changes.account(&to);
                account.balance = account.balance.checked_add(value).expect(MONEY_FITS);
                changes.system().issued += value;
                minted.push(Payment {
                    index,
                    from: COMMITTEE_ADDRESS,
                    to: Some(to),
                    value,
                    is_first_balance: false,
                });
            }
            _ => {}
        }
    }
    if next.register != Register::of(changes.parent()) {
        next.register.write(changes);
    }
    minted
}
