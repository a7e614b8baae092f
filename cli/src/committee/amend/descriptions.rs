//! Describes rule amendments to the members that sign them. Addresses and peer ids are never abbreviated.

use synod_api::types::RulesView;
use synod_types::Address;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::rules::{Amendment, Role, Setting, Who};

use crate::committee::change::CurrentCommittee;
use crate::rules::format_value;

/// Describes how the amendments would change the current `rules`. The text completes the prompt "Let the
/// committee …".
pub(in crate::committee) fn of(
    current: &CurrentCommittee,
    rules: &RulesView,
    amendments: &[Amendment],
) -> String {
    let account = |address: &Address| match current.session.names.title(*address) {
        Ok(Some(name)) => format!("{name} ({})", format_address(address)),
        _ => format_address(address),
    };
    let words = |amendment: &Amendment| match amendment {
        Amendment::Set(setting) => describe_setting(*setting, rules),
        Amendment::AllowNode(name, id) => match rules.nodes.iter().find(|node| node.name == *name) {
            Some(old) => format!("allow the node {name} with the peer id {id} instead of {}", old.peer_id),
            None => format!("allow the node {name} with the peer id {id}"),
        },
        Amendment::DenyNode(name) => format!("deny the node {name}"),
        Amendment::AllowAccount(address, Role::Send) => {
            format!("allow {} to send but not to deploy", account(address))
        }
        Amendment::AllowAccount(address, Role::Deploy) => {
            format!("allow {} to send and to deploy", account(address))
        }
        Amendment::DenyAccount(address) => format!("deny the account {}", account(address)),
        Amendment::Mint(to, wei) => format!("mint {} SYN for {}", format_syn(*wei), account(to)),
        other => other.to_string(),
    };
    amendments.iter().map(words).collect::<Vec<_>>().join(", ")
}

fn describe_setting(setting: Setting, rules: &RulesView) -> String {
    let words = match setting {
        Setting::Closed(true) => "close the network to all but members and listed nodes",
        Setting::Closed(false) => "open the network to every node",
        Setting::Senders(Who::Listed) => "let only listed accounts send",
        Setting::Senders(Who::All) => "let every account send",
        Setting::Deployers(Who::Listed) => "let only listed deployers create contracts",
        Setting::Deployers(Who::All) => "let every sender create contracts",
        Setting::Free(true) => "end all fees",
        Setting::Free(false) => "charge fees",
        Setting::EthereumTransactions(true) => "accept Ethereum transactions",
        Setting::EthereumTransactions(false) => "reject Ethereum transactions",
        Setting::PaymentNames(true) => "let each payment name succeed only once, for good",
        _ => {
            let present = rules.settings.all().into_iter().find(|present| present.key() == setting.key());
            return format!(
                "change {} from {} to {}",
                setting.key(),
                present.map_or_default(format_value),
                format_value(setting)
            );
        }
    };
    words.to_owned()
}
