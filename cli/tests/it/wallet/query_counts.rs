//! Tests that the wallet's queries grow with a command's result, and not with the genesis or the whole history.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::Value;
use synod_api::types::{ApiError, ErrorCode};
use synod_types::Address;
use synod_wallet::text::date;

use super::bookkeeping::{successful_output, write};
use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::Net;
use crate::support::{Home, token};

const ONE_NODE: [&str; 4] = ["--ordering", "paxos", "--nodes", "1"];
/// The number of payments before a statement's period, and again after it.
const OTHER_PAYMENTS: u8 = 60;

/// Adds up `measure` over the responses to `method` that pass the proxy from now on.
fn count_responses(
    proxy: &FalsifyingProxy,
    method: &'static str,
    measure: fn(&Value) -> usize,
) -> Arc<AtomicUsize> {
    let total = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&total);
    proxy.respond_with(move |call| {
        let result = call.forward()?;
        if call.method == method {
            counter.fetch_add(measure(&result), Ordering::Relaxed);
        }
        Ok(result)
    });
    total
}

#[test]
fn the_genesis_is_fetched_once_for_all_accounts_and_never_if_the_home_has_it() {
    let (net, _) = Net::up(&ONE_NODE);
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    let fetches = count_responses(&proxy, "synod_genesis", |_| 1);
    let send = |from| ["wallet", "send", "--from", from, "--to", "dev5", "1", "--rpc", &proxy.url];

    successful_output(&net, &send("dev0"));
    assert_eq!(fetches.load(Ordering::Relaxed), 0);

    let elsewhere = Home::new();
    for from in ["dev1", "dev2", "dev3"] {
        let sent = elsewhere.run(&send(from));
        assert_eq!(sent.code, 0, "{sent:?}");
    }
    assert_eq!(fetches.load(Ordering::Relaxed), 1);
}

/// The account `dev5`, with a single payment in a period between two payment lists.
struct BusyAccount {
    net: Net,
    proxy: FalsifyingProxy,
    /// The first and the last second of the period.
    period: [String; 2],
}

impl BusyAccount {
    fn new() -> Self {
        let (net, _) = Net::up(&ONE_NODE);
        let rows: String =
            (1..=OTHER_PAYMENTS).map(|row| format!("{},{row} gwei\n", Address::repeat_byte(row))).collect();
        let list = write(&net, "list.csv", &rows);
        let pay_list = |run| net.json(&["wallet", "pay", &list, "--from", "dev5", "--run", run]);
        let finish_second = || {
            let second = date::exact(date::now());
            net.until("the next second", || date::exact(date::now()) != second);
            second
        };

        pay_list("before");
        finish_second();
        let since = date::exact(date::now());
        net.json(&["wallet", "send", "--from", "dev5", "--to", "dev1", "7", "--reference", "rent"]);
        let until = finish_second();
        pay_list("after");
        Self { proxy: FalsifyingProxy::in_front_of(net.rpc(0)), net, period: [since, until] }
    }

    fn statement_command<'a>(&'a self, [since, until]: [&'a str; 2]) -> [&'a str; 10] {
        ["wallet", "history", "dev5", "--csv", "--since", since, "--until", until, "--rpc", &self.proxy.url]
    }

    fn period(&self) -> [&str; 2] {
        [&self.period[0], &self.period[1]]
    }
}

#[test]
fn a_statement_reads_only_its_period_and_equals_one_from_the_whole_history() {
    let account = BusyAccount::new();
    let tip = account.net.head(0).0;
    for period in [["2001-01", "2001-02"], account.period(), ["2999-01", "2999-02"]] {
        let statement = || successful_output(&account.net, &account.statement_command(period));
        let entries =
            count_responses(&account.proxy, "synod_history", |page| page["items"].as_array().unwrap().len());
        let from_period = statement();
        let entries = entries.load(Ordering::Relaxed);
        assert!(entries < usize::from(OTHER_PAYMENTS) / 2, "{entries} entries for {period:?}");
        assert_eq!(from_period.contains(",rent,"), period == account.period(), "{from_period}");

        account.proxy.respond_with(move |call| match call.method {
            "synod_account" if call.params[1] != tip => Err(ApiError::new(ErrorCode::Pruned, "pruned")),
            _ => call.forward(),
        });
        assert_eq!(statement(), from_period);
    }
}

#[test]
fn a_node_that_hides_an_entry_of_the_period_gives_no_statement() {
    let account = BusyAccount::new();
    account.proxy.respond_with(|call| {
        let mut result = call.forward()?;
        if call.method == "synod_history" {
            result["items"].as_array_mut().unwrap().retain(|item| item["value"] != "7000000000000000000");
        }
        Ok(result)
    });
    let refused = account.net.synod(&account.statement_command(account.period()));
    assert_eq!(refused.status.code(), Some(6), "{refused:?}");
}

#[test]
fn an_empty_period_shows_a_token_that_only_earlier_transfers_name() {
    let (net, _) = Net::up(&ONE_NODE);
    let gold = token::deploy(&net, "gold", token::KEEPS_A_FEE);
    net.json(&["wallet", "send", "--from", "dev5", "--to", "dev1", "--token", "gold", "100"]);

    // This wallet has not saved the token.
    let statement =
        Home::new().run(&["wallet", "history", "dev1", "--csv", "--since", "2999-01", "--rpc", &net.rpc(0)]);
    assert!(statement.stdout.contains(&format!(",closing,,,{gold} (token),0,0,90,")), "{statement:?}");
}
