//! Defines the accounts that every test network funds.
//!
//! Their secret keys are publicly known. `dev0` to `dev9` have ed25519 keys whose seeds are hashes of their
//! numbers. The ten default accounts of Hardhat and anvil are funded too. Only a genesis with `testnet: true`
//! may fund these accounts.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::SecretKey;
use crate::address::address_of;
use crate::amount::SYN;
use crate::hash::sha256;
use alloy_primitives::{Address, U256, address};

/// The number of prefunded test accounts named `dev0`, `dev1` and so on.
pub const DEV_ACCOUNTS: u8 = 10;
/// The initial balance of each funded test account, in SYN.
pub const FUNDS_SYN: u128 = 1_000_000;

/// The addresses of Hardhat's and anvil's well-known secp256k1 keys.
pub const WELL_KNOWN: [Address; 10] = [
    address!("f39Fd6e51aad88F6F4ce6aB8827279cffFb92266"),
    address!("70997970C51812dc3A010C7d01b50e0d17dc79C8"),
    address!("3C44CdDdB6a900fa2b585dd299e03d12FA4293BC"),
    address!("90F79bf6EB2c4f870365E785982E1f101E93b906"),
    address!("15d34AAf54267DB7D7c367839AAf71A00a2C6A65"),
    address!("9965507D1a55bcC2695C58ba16FB37d819B0A4dc"),
    address!("976EA74026E726554dB657fA54763abd0C3a0aa9"),
    address!("14dC79964da2C08b23698B3D3cc7Ca32193d9955"),
    address!("23618e81E3f5cdF7f54C3d65f7FBc0aBf5B21E8f"),
    address!("a0Ee7A142d267C1f36714E4a8F75612F20a79720"),
];

/// Hardhat's accounts 10 to 19. Their keys are as public as the first ten, but test networks do not fund them.
const UNFUNDED_WELL_KNOWN: [Address; 10] = [
    address!("Bcd4042DE499D14e55001CcbB24a551F3b954096"),
    address!("71bE63f3384f5fb98995898A86B02Fb2426c5788"),
    address!("FABB0ac9d68B0B445fB7357272Ff202C5651694a"),
    address!("1CBd3b2770909D4e10f157cABC84C7264073C9Ec"),
    address!("dF3e18d64BC6A983f673Ab319CCaE4f1a57C7097"),
    address!("cd3B766CCDd6AE721141F452C550Ca635964ce71"),
    address!("2546BcD3c84621e976D8185a91A922aE77ECEc30"),
    address!("bDA5747bFD65F08deb54cb465eB87D40e51B197E"),
    address!("dD2FD4581271e230360230F9337D5c0430Bf44C0"),
    address!("8626f6940E2eb28930eFb4CeF49B2d1F2C9C1199"),
];

/// Returns the secret key of the test account `dev<index>`.
pub fn dev_key(index: u8) -> SecretKey {
    SecretKey::from_seed(&sha256(&[b"synod/testnet/dev/v1", &[index]]).0)
}

/// The names and addresses of the `devN` accounts. They are cached because deriving them takes half a
/// millisecond, and `is_public` runs for every genesis account.
static DEV: LazyLock<Vec<(String, Address)>> = LazyLock::new(|| {
    (0..DEV_ACCOUNTS).map(|index| (format!("dev{index}"), address_of(&dev_key(index).public()))).collect()
});

/// Returns the name and address of each prefunded test account, `dev0` to `dev9`.
pub fn dev_accounts() -> Vec<(String, Address)> {
    DEV.clone()
}

/// Returns true if `address` is a test account whose secret key is publicly known, so that anyone can spend
/// its funds.
pub fn is_public(address: &Address) -> bool {
    WELL_KNOWN.contains(address)
        || UNFUNDED_WELL_KNOWN.contains(address)
        || DEV.iter().any(|(_, dev)| dev == address)
}

/// Returns all funded test accounts with their initial balances, in wei.
pub fn funded() -> BTreeMap<Address, U256> {
    let funds = U256::from(FUNDS_SYN) * U256::from(SYN);
    let dev = dev_accounts().into_iter().map(|(_, address)| address);
    dev.chain(WELL_KNOWN).map(|address| (address, funds)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twenty_accounts_are_funded_and_the_first_has_a_fixed_address() {
        assert_eq!(funded().len(), 20);
        let (name, address) = dev_accounts().swap_remove(0);
        assert_eq!(name, "dev0");
        assert_eq!(crate::address::format_address(&address), "0xCae9A72D31695F0D84FD1080CfCc1E6FC71d9883");
    }
}
