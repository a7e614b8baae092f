//! Tests the catalogue's file, its selectors and the recognition of proxies.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, hex, keccak256};
use serde_json::json;

use super::*;
use crate::types::{CallRequest, CallView};

const FRONT: Address = Address::repeat_byte(0xf0);
const SHOP: Address = Address::repeat_byte(0x5a);
const SHOP_CODE: &[u8] = &hex!("600100");

/// The code of some accounts, each of which has [`SHOP`] in its storage slot 0.
struct Accounts(BTreeMap<Address, Bytes>);

impl Accounts {
    fn with_front(code: &str) -> Self {
        let code = hex::decode(code.replace("SHOP", &hex::encode(SHOP))).unwrap();
        Self([(FRONT, code.into()), (SHOP, SHOP_CODE.into())].into())
    }
}

impl ContractState for Accounts {
    type Error = ();

    fn code(&self, address: Address) -> Result<Bytes, ()> {
        Ok(self.0.get(&address).cloned().unwrap_or_default())
    }

    fn storage(&self, _: Address, slot: B256) -> Result<B256, ()> {
        Ok(if slot.is_zero() { SHOP.into_word() } else { B256::ZERO })
    }

    fn call(&self, _: CallRequest) -> Result<CallView, ()> {
        Err(())
    }
}

fn abi(declarations: &[&str]) -> BoundedAbi {
    json!(JsonAbi::parse(declarations.iter().copied()).unwrap()).try_into().unwrap()
}

fn build(name: &str, declarations: &[&str]) -> CatalogueEntry {
    let code = CodePattern::new(SHOP_CODE, Vec::new()).unwrap();
    CatalogueEntry { name: name.to_owned().into(), code, abi: abi(declarations) }
}

fn catalogue_of(contracts: &[CatalogueEntry]) -> Catalogue {
    Catalogue::from_json(&json!({ "version": 1, "contracts": contracts }).to_string()).unwrap()
}

fn identify_front(code: &str) -> ContractView {
    catalogue_of(&[build("Shop", &[])]).identify(FRONT, &Accounts::with_front(code)).unwrap()
}

#[test]
fn all_token_errors_of_erc_6093_are_built_in() {
    assert_eq!(standard_abi().errors().filter(|error| error.name.starts_with("ERC")).count(), 21);
}

#[test]
fn every_kind_of_clone_is_recognised() {
    let on_receive = format!("36602c57343d527f{}593da1005b", "9e".repeat(32));
    for code in [
        "363d3d373d3d3d363d73SHOP5af43d82803e903d91602b57fd5bf3",
        "3d3d3d3d363d3d37363d73SHOP5af43d3d93803e602a57fd5bf3",
        "5f5f365f5f37365f73SHOP5af43d5f5f3e6029573d5ffd5b3d5ff3c0ffee",
        &format!("{on_receive}363d3d373d3d3d3d610004806062363936013d73SHOP5af43d3d93803e606057fd5bf3"),
    ] {
        assert_eq!(identify_front(code).describe().as_deref(), Some("clone of Shop"), "{code}");
    }
}

#[test]
fn safes_proxy_is_recognised_by_its_selector() {
    let forward = "365f5f375f5f365f5f545af4";
    for selector in [format!("7fa619486e{}", "00".repeat(28)), "63530ca43760e11b".to_owned()] {
        let view = identify_front(&format!("{selector}5f3514{forward}"));
        assert_eq!(view.describe().as_deref(), Some("proxy of Shop"), "{selector}");
    }
    assert_eq!(identify_front(forward).describe(), None);
}

#[test]
fn only_a_real_delegatecall_instruction_marks_unknown_code_as_a_possible_proxy() {
    let may_forward = |code| {
        let view = identify_front(code);
        assert_eq!(view.layers.len(), 1, "{code}");
        view.layers[0].may_forward
    };
    assert!(may_forward("5f3550365f5f375f5f365f73SHOP5af4"), "it looks at its input");
    assert!(!may_forward("60f400"), "the byte is an operand");
    assert!(!may_forward("00a1f4f40003"), "the byte is in the metadata");
}

#[test]
fn a_trace_overrides_the_target_in_the_state() {
    let accounts = Accounts::with_front("5f355af4");
    let view =
        catalogue_of(&[build("Shop", &[])]).identify_with_implementations(FRONT, &[SHOP], &accounts).unwrap();
    assert_eq!(view.describe().as_deref(), Some("proxy of Shop"));
}

#[test]
fn the_last_imported_build_with_equal_code_wins() {
    let builds =
        [build("Shop", &["function buy(uint256 n)"]), build("Shop", &["function buy(uint256 amount)"])];
    // Release 0.6.0 kept both builds in the file.
    let mut catalogue = catalogue_of(&builds);
    let matches = |catalogue: &Catalogue| {
        let view = catalogue.identify(SHOP, &Accounts::with_front("")).unwrap();
        view.matches().map(|found| found.abi.clone()).collect::<Vec<_>>()
    };
    assert_eq!(matches(&catalogue), [builds[1].abi.clone()]);
    assert!(catalogue.insert(builds[0].clone()));
    assert!(!catalogue.insert(builds[0].clone()));
    assert_eq!(matches(&catalogue), [builds[0].abi.clone()]);
}

#[test]
fn contracts_with_equal_code_share_an_abi_only_if_their_signatures_match() {
    let agrees = |declaration| {
        let catalogue =
            catalogue_of(&[build("Shop", &["function buy(uint256 n)"]), build("Store", &[declaration])]);
        catalogue.identify(SHOP, &Accounts::with_front("")).unwrap().layers[0].agreed_abi().is_some()
    };
    assert!(agrees("function buy(uint256 amount)"));
    assert!(!agrees("function buy(uint8 n)"));
}

#[test]
fn renamed_parameters_do_not_displace_a_declaration_with_another_encoding() {
    let mut catalogue = Catalogue::default();
    let renamed = (0..9).map(|number| format!("event Moved(uint256 amount{number})"));
    for event in ["event Moved(uint256 indexed id)".to_owned()].into_iter().chain(renamed) {
        catalogue.insert_interface(NamedAbi { name: "IToken".to_owned().into(), abi: abi(&[&event]) });
    }
    let catalogue = Catalogue::from_json(&catalogue.to_json().unwrap()).unwrap();
    let found = catalogue.declarations(&keccak256("Moved(uint256)").0);
    assert_eq!(found.events().map(|event| &event.inputs[0].name).collect::<Vec<_>>(), ["amount8", "id"]);
}

#[test]
fn sizes_and_counts_are_checked_before_parsing() {
    let problem = |contracts: &str| {
        Catalogue::from_json(&format!(r#"{{"version":1,"contracts":[{contracts}]}}"#))
            .unwrap_err()
            .to_string()
    };
    // None of these lists would parse.
    let zeros = format!("[{}0]", "0,".repeat(300_000));
    let code = json!(build("Shop", &[]).code);
    assert!(
        problem(&format!(r#"{{"name":"A","code":{code},"abi":{zeros}}}"#)).contains("larger than 256 KiB")
    );
    assert!(problem(&format!(r#"{{"name":"A","code":{zeros},"abi":[]}}"#)).contains("too large"));
    let with_input = |type_name: String| {
        let abi = json!([{ "type": "error", "name": "E", "inputs": [{ "type": type_name }] }]);
        problem(&json!({ "name": "A", "code": code, "abi": abi }).to_string())
    };
    assert!(with_input(" ".repeat(600_000)).contains("larger than 256 KiB"));
    assert!(with_input("(".repeat(50_000)).contains("within each other"));
    let entries = vec![r#"{"name":"A","code":0,"abi":0}"#; MAX_CONTRACTS + 1];
    assert!(problem(&entries.join(",")).contains("at most 5000 contracts"));
}
