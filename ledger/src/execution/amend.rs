//! Validates amendments to the chain rules, and applies them to the state.
//!
//! The amendments in one committee change take effect atomically. The block that contains the change still
//! runs under the old rules and allowlists. Only minted coins are credited immediately.

use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::rules::{Amendment, NODES_LIMIT, RuleError, Settings};
use synod_types::{Height, U256};

use super::block_builder::MONEY_FITS;
use super::lists::{self, Register};
use super::{Payment, Rules};
use crate::state::{DiffBuilder, StateRead};

/// The current chain rules and related state, against which rule amendments are validated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constitution {
    /// The chain rules other than the allowlists, such as fees and block limits.
    pub settings: Settings,
    /// The node allowlist, and the height at which each rule was last amended.
    pub register: Register,
    /// True on a test network.
    pub testnet: bool,
    /// True if a quorum of the committee may mint new coins.
    pub mintable: bool,
    /// The total amount issued since the genesis, in wei.
    pub issued: U256,
}

impl Constitution {
    /// Collects the data needed to validate rule amendments in the next block on `state`: the settings, the
    /// node allowlist and the issued supply. `rules` must be the rules in force in that state.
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

    /// Validates `amendments`, and returns the rules that result if they take effect at height `since`.
    pub fn amended(&self, amendments: &[Amendment], since: Height) -> Result<Self, RuleError> {
        let settings =
            self.settings.amended(amendments.iter().filter_map(Amendment::setting), self.testnet)?;
        let mut next = Self { settings, ..self.clone() };
        let changed =
            next.settings.all().into_iter().zip(self.settings.all()).filter(|(new, old)| new != old);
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
                // Without this check, a quorum could create coins on a network whose genesis promises that it
                // cannot.
                Amendment::Mint(..) if !self.mintable => return Err(RuleError::NotMintable),
                Amendment::Mint(_, wei) => next.issued = next.issued.saturating_add(*wei),
                _ => {}
            }
        }
        if nodes.len() > NODES_LIMIT {
            return Err(RuleError::TooManyNodes);
        }
        // Unlimited minting could overflow a balance or a supply total, and every node would panic on that
        // block.
        if next.issued.bit_len() > 128 {
            return Err(RuleError::TooMuchMoney);
        }
        Ok(next)
    }
}

/// Applies validated amendments to the state, and returns any minted amounts as payments from
/// [`COMMITTEE_ADDRESS`].
///
/// `next` holds the amended rules, and `index` is the position of the amending transaction in its block.
pub(super) fn apply_amendments<S: StateRead + ?Sized>(
    amendments: &[Amendment],
    next: &Constitution,
    since: Height,
    index: u32,
    changes: &mut DiffBuilder<'_, S>,
) -> Vec<Payment> {
    let mut minted = Vec::new();
    for amendment in amendments {
        match *amendment {
            Amendment::AllowAccount(account, role) => lists::add_to_allowlist(&account, role, since, changes),
            Amendment::DenyAccount(account) => lists::remove_from_allowlist(&account, changes),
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
