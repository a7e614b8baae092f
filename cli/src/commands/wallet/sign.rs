//! `synod wallet sign` signs a payment offline, for later submission with `synod wallet submit`.

use std::fmt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_types::address::format_address;
use synod_types::amount::parse_amount;
use synod_types::{Bytes, U256};
use synod_wallet::home::network::{Network, Pin};
use synod_wallet::names::Names;
use synod_wallet::payments::draft::{Draft, Unsigned, Wei};
use synod_wallet::payments::recipients::Recipients;
use synod_wallet::payments::record::Call;
use synod_wallet::payments::signing;

use crate::context::Context;
use crate::genesis::read_genesis;
use crate::node_flags::with_node_flags;
use crate::output::shell_quote;
use crate::paying::dry_run::require_gas_limit_for_contract;
use crate::paying::payment::unlock_key;
use crate::recipient::RecipientFlag;
use crate::wallet::fees::{FeeOptions, TRANSFER_GAS};
use crate::wallet::password::PasswordSource;

/// Sign a payment offline
///
/// Prints the signed transaction, or writes it to a file. You can then send it from any machine with `synod
/// wallet submit`. The signature is valid only on this wallet's network, or on the network given with
/// --genesis.
#[derive(Debug, Args)]
#[command(
    after_help = "Example, on a machine without a network:\n  synod wallet sign --from cold --to 0x305498f8e08BC65DBacb4514475E01AFbE03f575 12.5 \\\n    --nonce 0 --max-fee 3gwei --tip 1gwei --genesis genesis.json --out payment.tx"
)]
pub(crate) struct Sign {
    /// Account to pay from (name or address of a key in this wallet)
    #[arg(long, value_name = "ACCOUNT")]
    from: String,
    /// Recipient (name or address)
    #[arg(long, value_name = "ACCOUNT")]
    to: String,
    /// Amount to send, such as 12.5, 12.5syn, 3gwei or 100wei
    #[arg(value_parser = parse_amount, allow_negative_numbers = true)]
    amount: U256,
    /// Next nonce of the account, shown as pending_nonce by `synod wallet balance --json`
    #[arg(long)]
    nonce: u64,
    /// Genesis file of the network to sign for [default: this wallet's network]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Write the transaction to this new file instead of standard output
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
    #[command(flatten)]
    fees: FeeOptions,
    #[command(flatten)]
    password: PasswordSource,
}

#[derive(Debug, Serialize)]
struct Signed {
    id: String,
    raw: Bytes,
    from: String,
    to: String,
    value: Wei,
    nonce: u64,
    chain_id: u64,
    genesis_hash: String,
    file: Option<String>,
}

impl Sign {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let network = self.network(context)?;
        let names = Names::on(context.home()?, &network);
        let signer = names.signer(&self.from)?;
        let to = names.account(&self.to)?;
        let call = Call { to: Some(to.address), value: self.amount, data: Bytes::new() };
        self.recipient_flag.check_call(&call, network.testnet)?;
        let from = signer.account();
        let fees = self.fees.decide(None, TRANSFER_GAS)?;
        require_gas_limit_for_contract(context, &network, &to, &self.fees)?;
        // Fail early, before prompting for the password.
        if let Some(path) = self.out.as_deref().filter(|path| path.exists()) {
            return Err(file_exists_failure(path));
        }
        Recipients::default()
            .warning(None, to.address)
            .into_iter()
            .for_each(|warning| context.output.warning(warning));
        let transaction = Unsigned::new(from.address, self.nonce, call, &fees);
        context.output.note(Draft {
            network: &network,
            from: &from,
            to: Some(&to),
            action: None,
            token_payment: None,
            transaction: &transaction,
        });
        let key = unlock_key(context, &signer, &self.password)?;
        let record = signing::sign(transaction, &network, &key)?;
        if let Some(path) = &self.out {
            let text = format!("{}\n", record.raw);
            write_private(path, text.as_bytes(), Existing::Keep).map_err(|error| match error.kind() {
                std::io::ErrorKind::AlreadyExists => file_exists_failure(path),
                _ => Failure::file(path, &error),
            })?;
        }
        context.output.result(&Signed {
            id: record.id.to_string(),
            raw: record.raw,
            from: format_address(&from.address),
            to: format_address(&to.address),
            value: Wei(self.amount),
            nonce: self.nonce,
            chain_id: network.chain_id,
            genesis_hash: network.genesis_hash.to_string(),
            file: self.out.map(|path| path.display().to_string()),
        });
        Ok(())
    }

    fn network(&self, context: &Context) -> Outcome<Network> {
        let Some(path) = &self.genesis else {
            let none = || {
                Failure::usage(
                    codes::NO_NETWORK,
                    "a signature is valid for one network only, and this wallet does not know any yet",
                )
                .hint(
                    "pass the network's genesis file with --genesis FILE, or run `synod wallet balance` \
                     once with a node",
                )
            };
            return Pin::new(&context.wallet_directory()?).read()?.ok_or_else(none);
        };
        let genesis = read_genesis(path, |problem| Failure::failed(codes::GENESIS, problem))?;
        Ok(Network { chain_id: genesis.chain_id, genesis_hash: genesis.hash(), testnet: genesis.testnet })
    }
}

/// Builds the error for an existing output file. The file is never overwritten, because it may hold another
/// signed payment.
fn file_exists_failure(path: &Path) -> Failure {
    Failure::failed(codes::FILE, format!("{} exists already", path.display())).hint(
        "choose another file with --out; this one may hold a signed payment that has not been submitted",
    )
}

impl fmt::Display for Signed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.file {
            Some(file) => {
                write!(
                    formatter,
                    "✓ signed, not sent: {}\n  next     {}",
                    self.id,
                    with_node_flags(&format!("synod wallet submit {}", shell_quote(file)))
                )
            }
            None => write!(formatter, "{}", self.raw),
        }
    }
}
