//! Advises on calling a diamond, or another proxy whose implementation Synod cannot find.

use alloy_json_abi::Function;
use synod_api::codes;
use synod_api::types::BlockReference;
use synod_client::failure::Failure;

use super::{ContractSession, ResolvedContract};
use crate::context::Context;
use crate::decoder::own_catalogue;
use crate::output::shell_quote;

/// Extends the hint of a failure about an unknown function or event, if the contract may be such a proxy. Importing
/// its build does not help then. `function` is what the user typed.
pub(super) fn add_proxy_hint(
    failure: Failure,
    found: &ResolvedContract,
    function: Option<&str>,
    context: &Context,
    contracts: &ContractSession,
) -> Failure {
    let lacks_declaration =
        [codes::USAGE, codes::NO_INTERFACE, codes::NO_FUNCTION, codes::NO_EVENT].contains(&failure.code());
    if !lacks_declaration || !may_be_unrecognised_proxy(found, contracts) {
        return failure;
    }
    let catalogue = own_catalogue(context);
    let declared = function.and_then(|name| catalogue.abis().find_map(|abi| abi.function(name)?.first()));
    let mut advice = "if it is a diamond or another proxy, pass the artifact of the facet or implementation with --abi ARTIFACT"
        .to_owned();
    if let Some(declaration) = declared.map(Function::full_signature) {
        advice += &format!(", or write the function as {}", shell_quote(declaration));
    }
    let hint = match failure.next_step() {
        Some(usual) => format!("the contract delegates to other code: {advice}; otherwise, {usual}"),
        None => format!("the contract delegates to other code: {advice}"),
    };
    failure.hint(hint)
}

/// Returns true if the contract makes delegate calls that no recognised proxy explains.
pub(super) fn may_be_unrecognised_proxy(found: &ResolvedContract, contracts: &ContractSession) -> bool {
    let contract = contracts.session.node.identify_contract(
        &Default::default(),
        found.account.address,
        BlockReference::Latest,
    );
    contract.is_ok_and(|contract| contract.layers.iter().any(|layer| layer.may_forward))
}
