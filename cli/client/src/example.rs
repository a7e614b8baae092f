use std::time::Duration;
use synod_client::{Address, B256, Client, Endpoint, Failure, Height, U256};

fn is_paid(url: &str, genesis: B256, shop: Address, since: Height, price: U256) -> Result<bool, Failure> {
    let client = Client::connect(&[Endpoint::new(url)?], genesis)?;
    let payments = client.wait_for_payments(shop, since, Duration::from_mins(10))?;
    Ok(payments.iter().any(|payment| payment.amount >= price))
}
