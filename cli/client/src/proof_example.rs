use std::collections::BTreeSet;
use synod_client::{Address, Failure, Genesis, TransactionId, TrustAnchor, U256, verify_payment};

struct Shop {
    /// Read with `Genesis::from_json`, from your own copy of `genesis.json`.
    genesis: Genesis,
    account: Address,
    /// A real shop stores these ids durably, together with its orders.
    redeemed: BTreeSet<TransactionId>,
}

impl Shop {
    fn accept(&mut self, proof: &str, customer: Address, price: U256) -> Result<bool, Failure> {
        let payment = verify_payment(proof, TrustAnchor::Genesis(&self.genesis))?;
        let is_paid = payment.sender() == customer && payment.received(self.account) >= price;
        Ok(is_paid && self.redeemed.insert(payment.id()))
    }
}
