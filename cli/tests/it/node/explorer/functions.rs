//! The forms of a contract's Functions tab show results that belong to their fields.

use super::fixture::Fixture;

const ANSWER: &str = "document.querySelector('.function .answer').innerText";

/// Deploys a contract with one function, and opens that function's form.
fn open_function(fixture: &mut Fixture, declaration: &str, source: &str) -> String {
    let contract = fixture.import_and_deploy("Example", &[declaration], source);
    fixture.assert_contract_tab_shows(&contract, "Functions", &[]);
    if let Some(browser) = &mut fixture.browser {
        browser.click(".function summary", "");
    }
    contract
}

#[test]
fn a_read_is_called_from_the_chosen_account() {
    let mut fixture = Fixture::new();
    open_function(&mut fixture, "function me() view returns (address sender)", "CALLER 0 MSTORE 32 0 RETURN");
    let Some(browser) = &mut fixture.browser else { return };
    browser.click(".function button", "Read");
    browser.until_text("called from the zero address");

    for (caller, result) in [("dev3", "sender dev3"), ("nobody", "is neither an address nor a known name")] {
        browser.fill(".function input[name=from]", caller);
        browser.click(".function button", "Read");
        browser.until_text(result);
    }
}

#[test]
fn an_edit_removes_the_result_of_a_read_even_if_that_is_still_on_its_way() {
    let mut fixture = Fixture::new();
    let echo = "4 CALLDATALOAD 0 MSTORE 32 0 RETURN";
    open_function(&mut fixture, "function echo(uint256 number) view returns (uint256 result)", echo);
    let Some(browser) = &mut fixture.browser else { return };
    browser.fill(".function input", "7");
    browser.click(".function button", "Read");
    browser.until_text("result 7");
    browser.fill(".function input", "8");
    assert_eq!(browser.evaluate(ANSWER), "");

    browser.evaluate(
        "{ const form = document.querySelector('.function form'); form.requestSubmit(); \
         form.argument.value = 9; form.dispatchEvent(new Event('input')); }",
    );
    browser.until("!document.querySelector('.function button').disabled");
    assert_eq!(browser.evaluate(ANSWER), "");
}

#[test]
fn a_revert_without_a_reason_is_not_blamed_on_gas() {
    let mut fixture = Fixture::new();
    let contract = open_function(&mut fixture, "function open()", "0 0 REVERT");
    let Some(browser) = &mut fixture.browser else { return };
    browser.click(".function button", "Send");
    browser.until(&format!("{ANSWER} !== ''"));
    assert_eq!(browser.evaluate(ANSWER), "The call failed: the contract gives no reason");

    browser.click("nav a", "Send");
    browser.fill("input[name=to]", &contract);
    browser.click(".send button.main", "Send");
    browser.until_text("The call failed: the contract gives no reason");
}
