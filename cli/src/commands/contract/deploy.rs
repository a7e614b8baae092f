//! `synod contract deploy` deploys a contract, and saves its name and ABI in the wallet.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;
use synod_wallet::contracts::artifact::Artifact;
use synod_wallet::contracts::interface::encode_creation;
use synod_wallet::contracts::library::Library;
use synod_wallet::names::book::{Book, Entry};
use synod_wallet::names::{Account, Name};
use synod_wallet::payments::payer::Payer;
use synod_wallet::payments::record::Status;

use super::ContractSession;
use super::transact::{Effects, Transact, TransactOptions};
use crate::context::Context;
use crate::output::escape_and_truncate;
use crate::paying::payment::Paid;
use crate::recipient::RecipientFlag;

/// Deploy a contract
///
/// Accepts artifacts from solc, Foundry, Hardhat, Remix and Vyper, as well as raw hex bytecode. The wallet
/// saves the contract under a name that you can use in other commands.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod contract deploy vm/contracts/out/Token.json --args Gold GLD 1000000 --from alice\n  synod contract deploy out/Token.sol/Token.json --args \"My token\" MINE 1e6 --from alice --name mine\n  synod contract deploy build.json:Escrow --args bob carol 86400 --value 5 --from alice\n  synod contract deploy build.json:src/Market.sol:Market --libraries Math=0x5FbDB2315678afecb367f032d93F642f64180aa3 --from alice\n  synod contract deploy 0x6001600c60003960016000f300 --from alice"
)]
pub(crate) struct Deploy {
    /// Compiler artifact or bytecode (0x…); use FILE:NAME or FILE:SOURCE:NAME if the file holds several
    /// contracts
    artifact: String,
    /// Constructor arguments, such as alice, 12e18, 1.5syn, 0x…, '[1, 2]' or '(alice, true)'
    #[arg(long, num_args = 0.., value_name = "ARGUMENT", allow_negative_numbers = true)]
    args: Vec<String>,
    /// Link a deployed library; repeat for each library
    #[arg(long, value_name = "NAME=ADDRESS", value_delimiter = ',')]
    libraries: Vec<String>,
    /// Name to give the contract in this wallet [default: its name in the source code]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    options: TransactOptions,
}

/// The output of `synod contract deploy`.
#[derive(Debug, Serialize)]
struct Deployed {
    #[serde(flatten)]
    paid: Paid,
    /// The new contract's address, which is known before the deployment is executed. `None` if the deployment
    /// failed.
    contract: Option<String>,
    name: Option<String>,
    #[serde(flatten)]
    effects: Effects,
}

impl Deploy {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let mut contracts = ContractSession::open(context)?;
        let signer = contracts.session.names.signer(&self.options.from)?;
        let artifact = Artifact::load(&self.artifact)?;
        self.release_name_of_abandoned_deployment(
            context,
            &mut contracts,
            signer.account().address,
            artifact.name.as_deref(),
        )?;
        let name = self.choose_name(&contracts, artifact.name.as_deref())?;
        let directory = contracts.directory();
        let libraries = self
            .libraries
            .iter()
            .map(|text| Library::parse(text, &directory))
            .collect::<Outcome<Vec<_>>>()?;
        let code = artifact.linked_creation_code(&libraries)?;
        let (data, doubts) = encode_creation(&code, artifact.abi.as_ref(), &self.args, &directory)?;
        doubts.iter().for_each(|doubt| context.output.warning(doubt));
        if !self.options.value.is_zero() {
            require_payable_constructor(&artifact)?;
        }
        let title = artifact.name.as_deref().unwrap_or("a contract");
        let action = format!("the creation of {}", escape_and_truncate(title));
        let transact = Transact {
            context,
            contracts: &contracts,
            signer: &signer,
            to: None,
            data: &data,
            action: &action,
            abi: artifact.abi.as_ref(),
            options: &self.options,
            recipient_flag: RecipientFlag::default(),
        };
        for library in libraries {
            transact.dry_run().require_code(&Account { name: None, address: library.address })?;
        }
        let home = context.home()?;
        let network = contracts.session.network.clone();
        let mut address = Address::ZERO;
        let mut known = name.clone();
        // Check the name only for a new deployment: a resumed one has already registered it.
        let is_free = || contracts.book.require_unused_name(&name, &contracts.session.names);
        // The name is stored before the wait begins, so that the contract is known even if the user stops waiting.
        let done = transact.run(is_free, |sent| {
            address = signer.account().address.create(sent.key.nonce);
            let mut book = Book::open(&home, &network)?;
            if let Some(entry) = book.at(address) {
                known = entry.name.clone();
                return Ok(());
            }
            is_free()?;
            let abi = artifact.abi.clone();
            let transaction = Some(sent.id().to_string());
            book.insert(Entry { name: known.clone(), address, abi, transaction })
        })?;
        // A failed deployment creates no contract, so release the name.
        if done.effects.reason.is_some() {
            Book::open(&home, &network)?.remove(&known)?;
        }
        let deployed_code = || Some(contracts.session.node.code(address).ok()?.code);
        super::import::add_to_own_catalogue(context, artifact.catalogue_entry(deployed_code));
        let verdict = done.require_success();
        done.reporter.report(&Deployed {
            contract: done.effects.reason.is_none().then(|| format_address(&address)),
            name: done.effects.reason.is_none().then(|| known.to_string()),
            paid: done.paid,
            effects: done.effects,
        })?;
        verdict
    }

    /// Frees the wanted name if it is held by a deployment of `sender` that was cancelled, rejected or displaced.
    /// Should that deployment execute after all, repeating its command saves the name again.
    fn release_name_of_abandoned_deployment(
        &self,
        context: &Context,
        contracts: &mut ContractSession,
        sender: Address,
        source: Option<&str>,
    ) -> Outcome<()> {
        let session = &contracts.session;
        let wanted = self
            .name
            .clone()
            .unwrap_or_else(|| Book::default().unused_name(source, &session.names).to_string());
        let Some(entry) = contracts.book.named(&wanted.to_ascii_lowercase()) else { return Ok(()) };
        let Some(id) = entry.transaction.as_ref().and_then(|id| id.parse().ok()) else { return Ok(()) };
        if session.node.account(entry.address)?.code_hash.is_some() {
            return Ok(());
        }
        let mut payer =
            Payer::open_read_only(session, &context.wallet_directory()?, sender, &context.output)?;
        payer.store.whole_journal()?;
        payer.synchronise_for_listing()?;
        let journal = payer.journal();
        let is_abandoned = journal.find(id).is_some_and(|key| match journal.status(key) {
            Status::Pending => journal.is_displaced(key) || journal.is_rejected(key),
            status => status.may_be_given_up(),
        });
        if is_abandoned { contracts.book.remove(&entry.name.clone()) } else { Ok(()) }
    }

    /// Chooses the wallet's name for the new contract: `--name`, or an unused name derived from the source.
    fn choose_name(&self, contracts: &ContractSession, source: Option<&str>) -> Outcome<Name> {
        let names = &contracts.session.names;
        let Some(given) = &self.name else { return Ok(contracts.book.unused_name(source, names)) };
        given.to_ascii_lowercase().parse().map_err(|error| {
            Failure::usage(codes::BAD_NAME, format!("{given}: {error}")).hint("names are case-insensitive")
        })
    }
}

fn require_payable_constructor(artifact: &Artifact) -> Outcome<()> {
    use alloy_json_abi::StateMutability::Payable;
    let Some(abi) = &artifact.abi else { return Ok(()) };
    if abi.constructor.as_ref().is_some_and(|constructor| constructor.state_mutability == Payable) {
        return Ok(());
    }
    Err(Failure::usage(
        codes::NOT_PAYABLE,
        "the contract's constructor is not payable, so it cannot receive SYN",
    )
    .hint("omit --value"))
}

impl fmt::Display for Deployed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.paid)?;
        if let Some(contract) = &self.contract {
            write!(formatter, "\n  contract {contract}")?;
        }
        if let Some(name) = &self.name {
            write!(formatter, ", called {name}")?;
        }
        write!(formatter, "{}", self.effects)
    }
}
