//! `synod validator balances` exports the last certified balances, so that a new network can start with them.
//!
//! A member may vote only with its vote journal, so a committee in which most members have lost their disks
//! can never decide again. The members must then agree on a new network, and the exported file transfers the
//! balances to it.

use std::fmt;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_public};
use synod_node::inspect::{BalancesError, CertifiedBalances, certified_balances};
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::test_accounts::is_public;
use synod_types::{Address, B256, Height, U256};
use synod_wallet::payments::draft::Wei;

use crate::committee::change::folder_of_node;
use crate::context::Context;
use crate::output::{count, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::settings::resolve_recipient;

/// The hint shown when the account balances cannot be read from the directory that the user named.
const FOLDER: &str = "pass the data directory of a stopped member or follower; `synod testnet stop NODE` stops a \
     local node";

/// Export the latest final balances, to start a new network with them
///
/// Use this command when a committee can never reach a quorum again because most members lost their disks.
/// Pass the data directory of the stopped member or follower with the highest final block. The balances are
/// verified from the genesis.
///
/// Only balances are exported. To keep contracts, tokens, nonces, rules and allowlists, use `synod validator
/// state` instead. Balances held by contracts are reported but not exported, unless --contracts-to assigns
/// them to an account.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod validator balances /srv/synod --out balances.txt\n  synod init acme2 --ordering pbft --alloc-file balances.txt --node paris=203.0.113.5:30300 …"
)]
pub(crate) struct Balances {
    /// Data directory of a stopped node, or its name on the local test network
    folder: PathBuf,
    /// Output file, for use with `synod init --alloc-file`
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// Account that receives the balances held by contracts (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    contracts_to: Option<String>,
}

/// The output of `synod validator balances`.
#[derive(Debug, Serialize)]
struct BalancesFileReport {
    file: PathBuf,
    chain_id: u64,
    genesis_hash: B256,
    height: Height,
    block_hash: String,
    signers: usize,
    #[serde(skip)]
    ordering: String,
    accounts: usize,
    /// The number of test accounts whose private keys are publicly known. These accounts are commented out in
    /// the file.
    public_accounts: usize,
    total: Wei,
    /// The number of blocks at the end of the exported chain that consensus decided, but whose finality
    /// certificate the node had not stored when it stopped.
    uncertified_blocks: u64,
    /// The contracts whose balances were not exported.
    contracts: Vec<Held>,
}

#[derive(Debug, Serialize)]
struct Held {
    address: String,
    balance: Wei,
}

impl Balances {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let folder = resolve_data_directory(context, &self.folder)?;
        let progress = context.output.progress("reading blocks");
        let found = write_and_restore_owner(&folder, || {
            certified_balances(&folder).map_err(|error| unreadable_state_failure(codes::NO_BALANCES, &error))
        })?;
        drop(progress);
        let heir = self
            .contracts_to
            .as_deref()
            .map(|account| resolve_recipient(context, account, false))
            .transpose()?;
        let (balances, contracts) = split_exported_and_omitted(&found, heir);
        write_public(&self.out, format_balances_file(&found, &balances).as_bytes(), Existing::Keep)
            .map_err(|error| Failure::file(&self.out, &error))?;
        let held = |(address, balance): &(Address, U256)| Held {
            address: format_address(address),
            balance: Wei(*balance),
        };
        context.output.result(&BalancesFileReport {
            file: self.out,
            chain_id: found.genesis.chain_id,
            genesis_hash: found.genesis.hash(),
            height: found.height,
            block_hash: found.block_hash.to_string(),
            signers: found.signers,
            ordering: found.ordering,
            accounts: balances.len(),
            public_accounts: balances.iter().filter(|(address, _)| is_public(address)).count(),
            total: Wei(sum(&balances)),
            uncertified_blocks: found.uncertified,
            contracts: contracts.iter().map(held).collect(),
        });
        Ok(())
    }
}

/// Returns `given` if it is a directory, and otherwise the data directory of the local node with that name.
pub(super) fn resolve_data_directory(context: &Context, given: &Path) -> Outcome<PathBuf> {
    if given.is_dir() {
        return Ok(given.to_owned());
    }
    folder_of_node(context, &given.display().to_string()).map_err(|failure| failure.hint(FOLDER))
}

/// A list of account addresses and their balances, in wei.
type Shares = Vec<(Address, U256)>;

/// Returns the balances to export and the contract balances that are omitted. If `heir` is given, that
/// account receives all contract balances instead.
fn split_exported_and_omitted(found: &CertifiedBalances, heir: Option<Address>) -> (Shares, Shares) {
    let mut balances = found.accounts.clone();
    if found.contracts.is_empty() {
        return (balances, Vec::new());
    }
    let Some(heir) = heir else {
        return (balances, found.contracts.clone());
    };
    let inherited = sum(&found.contracts);
    match balances.iter_mut().find(|(address, _)| *address == heir) {
        Some((_, balance)) => *balance += inherited,
        None => balances.push((heir, inherited)),
    }
    (balances, Vec::new())
}

fn sum(balances: &[(Address, U256)]) -> U256 {
    balances.iter().fold(U256::ZERO, |sum, (_, balance)| sum + balance)
}

/// Formats the balances file. The zero address and accounts with publicly known private keys are commented out,
/// because a production network rejects them.
fn format_balances_file(found: &CertifiedBalances, balances: &[(Address, U256)]) -> String {
    let mut text = format!(
        "# Balances after block {} ({}) of network {}, genesis {}.\n# {} members signed that block {} is final.\n",
        found.height,
        found.block_hash,
        found.genesis.chain_id,
        found.genesis.hash(),
        found.signers,
        found.height.0 - found.uncertified
    );
    for (address, balance) in balances {
        let comment = if is_public(address) {
            "# this key is public: "
        } else if address.is_zero() {
            "# nobody can spend this: "
        } else {
            ""
        };
        writeln!(text, "{comment}{}={balance}wei", format_address(address))
            .expect("writing to a string cannot fail");
    }
    text
}

/// Builds the error for a data directory whose latest state cannot be read.
pub(super) fn unreadable_state_failure(code: &'static str, error: &BalancesError) -> Failure {
    let hint = match error {
        BalancesError::OnlyGenesis => {
            "use the data directory of the member or follower with the highest final block"
        }
        _ => FOLDER,
    };
    Failure::failed(code, error.to_string()).hint(hint)
}

impl fmt::Display for BalancesFileReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file.display();
        let accounts = count(self.accounts as u64, "account");
        writeln!(formatter, "✓ {file}: {accounts} with {} SYN in all", format_syn(self.total.0))?;
        let after = format!("  after      block {} of network {}", self.height, self.chain_id);
        match self.uncertified_blocks {
            0 => writeln!(formatter, "{after}, which {} signed", count(self.signers as u64, "member"))?,
            blocks => writeln!(
                formatter,
                "{after}; the node stopped before it stored the signatures for the last {}",
                count(blocks, "block")
            )?,
        }
        if self.public_accounts > 0 {
            let accounts = count(self.public_accounts as u64, "test account");
            writeln!(formatter, "  left out   {accounts} among them, as comments: their keys are public")?;
        }
        for Held { address, balance } in &self.contracts {
            writeln!(formatter, "  left out   {} SYN of contract {address}", format_syn(balance.0))?;
        }
        writeln!(formatter, "  left out   all contracts and their storage, so all tokens; the nonces")?;
        writeln!(
            formatter,
            "  left out   the rules and the lists: without flags, the new network is open to every node and sender"
        )?;
        writeln!(
            formatter,
            "  instead    `synod validator state FOLDER --out state.json` keeps all of these"
        )?;
        write!(
            formatter,
            "  next       synod init NAME --ordering {} --alloc-file {} --node NAME=ADDRESS:PORT …",
            self.ordering,
            shell_quote(file)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(byte: u8) -> Address {
        Address::repeat_byte(byte)
    }

    #[test]
    fn contract_balances_are_credited_to_the_heir_account_or_omitted_from_the_export() {
        let found = CertifiedBalances {
            genesis: synod_ledger::testing::genesis(),
            ordering: "pbft".to_owned(),
            height: Height(7),
            block_hash: synod_types::BlockHash::default(),
            signers: 3,
            uncertified: 0,
            accounts: vec![(address(1), U256::from(5))],
            contracts: vec![(address(8), U256::from(2)), (address(9), U256::from(1))],
        };
        assert_eq!(
            split_exported_and_omitted(&found, None),
            (found.accounts.clone(), found.contracts.clone())
        );
        assert_eq!(
            split_exported_and_omitted(&found, Some(address(1))),
            (vec![(address(1), U256::from(8))], Vec::new())
        );
        let (balances, _) = split_exported_and_omitted(&found, Some(address(2)));
        assert_eq!(balances, [(address(1), U256::from(5)), (address(2), U256::from(3))]);
        let text = format_balances_file(&found, &balances);
        assert!(text.contains("=5wei\n") && text.lines().filter(|line| line.starts_with('#')).count() == 2);
    }
}
