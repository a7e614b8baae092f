use std::path::Path;
use synod_wallet::{B256, Endpoint, Failure, Receipt, SYN, U256, Wallet};

fn pay_rent(home: &Path, url: &str, genesis: B256) -> Result<Receipt, Failure> {
    let wallet = Wallet::open(home, &[Endpoint::new(url)?], genesis)?;
    let key = wallet.key("dev0", "")?;
    // The reference makes the payment idempotent: March's rent is paid once, however often this runs.
    let receipt = wallet.pay_once(&key, "rent-2027-03", wallet.address("dev1")?, U256::from(800 * SYN))?;
    assert!(receipt.checked);
    Ok(receipt)
}
