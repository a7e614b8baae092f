//! The public client API for applications: `Client`, `Endpoint` and `Payment`.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use synod_api::client::{Credentials, Roots, Url};
use synod_api::codes;
use synod_api::types::{
    AccountView, BlockReference, BlockView, HistoryKinds, StatusView, SubmitView, TransactionStatusView,
};
use synod_types::{Address, B256, Height, Transaction, TransactionId, U256};

use crate::check::{Check, Checked, Trust};
use crate::failure::{Exit, Failure};
use crate::node::{Located, Node};

/// The interval between polls for incoming payments.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// The number of account history entries per request. One poll reads at most `PAGES` pages.
const PAGE: u32 = 200;
const PAGES: usize = 5_000;

/// A node's RPC URL, with an optional access token and TLS root certificates.
#[derive(Debug, Clone)]
pub struct Endpoint(Url);

impl Endpoint {
    /// Parses a URL of the form `http://HOST:PORT` or `https://HOST`.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example() -> Result<(), Failure> {
    /// let node = Endpoint::new("http://127.0.0.1:8545")?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn new(url: &str) -> Result<Self, Failure> {
        Url::parse(url).map(Self).map_err(|problem| Failure::usage(codes::BAD_RPC, problem.to_string()))
    }

    /// Sets the access token that the node requires. The token is sent only over TLS or to the local machine.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(token: &str) -> Result<(), Failure> {
    /// let node = Endpoint::new("https://rpc.example.org")?.with_token(token)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn with_token(self, token: &str) -> Result<Self, Failure> {
        let token = Credentials::bearer(token)
            .ok_or_else(|| Failure::usage(codes::BAD_TOKEN, "this is not a token"))?;
        Ok(Self(self.0.with_credentials(token)))
    }

    /// Trusts the given PEM certificates instead of the system's root certificates.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(pem: &str) -> Result<(), Failure> {
    /// let node = Endpoint::new("https://rpc.example.org")?.with_certificates(pem)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn with_certificates(self, pem: &str) -> Result<Self, Failure> {
        let roots = Roots::from_pem(pem)
            .map_err(|problem| Failure::usage(codes::BAD_RPC_CA, format!("the text {problem}")))?;
        Ok(Self(self.0.with_roots(roots)))
    }
}

/// A light client for one network. It queries one node at a time, and switches to the next node after a false
/// response.
#[derive(Debug)]
pub struct Client {
    node: Node,
}

/// A successful, proven payment in the native coin.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Payment {
    /// The id of the payment's transaction.
    pub id: TransactionId,
    /// The payer.
    pub from: Address,
    /// The amount, in wei.
    pub amount: U256,
    /// The height of the block that contains the payment.
    pub height: Height,
}

impl Client {
    /// Connects to the first of `nodes` that responds and belongs to the network with this genesis hash.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(genesis_hash: B256) -> Result<(), Failure> {
    /// let client = Client::connect(&[Endpoint::new("http://127.0.0.1:8545")?], genesis_hash)?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn connect(nodes: &[Endpoint], genesis_hash: B256) -> Result<Self, Failure> {
        let (node, _) =
            connect(nodes, Trust { genesis_hash, ..Trust::default() }).map_err(Failure::with_library_hint)?;
        Ok(Self { node })
    }

    /// Returns the node's status, which is not verified.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client) -> Result<(), Failure> {
    /// let height = client.status()?.head.height;
    /// # Ok(())
    /// # }
    /// ```
    pub fn status(&self) -> Result<StatusView, Failure> {
        self.call(|node| Ok(node.status()?))
    }

    /// Returns an account. Verification covers the account's balance and nonce.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, shop: Address) -> Result<(), Failure> {
    /// let account = client.account(shop)?;
    /// account.check.demand()?;
    /// println!("{} wei", account.value.balance);
    /// # Ok(())
    /// # }
    /// ```
    pub fn account(&self, address: Address) -> Result<Checked<AccountView>, Failure> {
        self.call(|node| Ok(node.checked_account(address, false)?))
    }

    /// Returns a transaction and its receipt.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, id: TransactionId) -> Result<(), Failure> {
    /// let transaction = client.transaction(id)?;
    /// transaction.check.demand()?;
    /// let succeeded = transaction.value.receipt.is_some_and(|receipt| receipt.succeeded);
    /// # Ok(())
    /// # }
    /// ```
    pub fn transaction(&self, id: TransactionId) -> Result<Checked<TransactionStatusView>, Failure> {
        self.call(|node| Ok(node.checked_transaction(id)?))
    }

    /// Returns a block with its full transactions.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client) -> Result<(), Failure> {
    /// let newest = client.block(types::BlockReference::Latest)?.value;
    /// # Ok(())
    /// # }
    /// ```
    pub fn block(&self, reference: BlockReference) -> Result<Checked<BlockView>, Failure> {
        self.call(|node| Ok(node.checked_block(reference, true)?))
    }

    /// Submits a signed transaction. The transaction may be executed even if this call returns an error.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, signed: Transaction) -> Result<(), Failure> {
    /// let id = client.submit(&signed)?.id;
    /// # Ok(())
    /// # }
    /// ```
    pub fn submit(&self, transaction: &Transaction) -> Result<SubmitView, Failure> {
        self.call(|node| Ok(node.submit(&transaction.to_bytes())?))
    }

    /// Waits for transactions that pay native coins to `to` in blocks above `after`, and returns them oldest
    /// first. Returns an empty list on timeout. A node can hide a payment, but cannot forge one.
    ///
    /// Fails under proof of work, or if the node has pruned the blocks.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client, shop: Address) -> Result<(), Failure> {
    /// let timeout = std::time::Duration::from_mins(1);
    /// for payment in client.wait_for_payments(shop, Height(0), timeout)? {
    ///     println!("{} paid {} wei", payment.from, payment.amount);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn wait_for_payments(
        &self,
        to: Address,
        after: Height,
        timeout: Duration,
    ) -> Result<Vec<Payment>, Failure> {
        self.call(|node| Self::poll_payments(node, to, after, timeout))
    }

    /// Returns the warnings collected since the last call. They name nodes that gave false responses or lag
    /// behind.
    ///
    /// ```
    /// # use synod_client::*;
    /// # fn example(client: Client) -> Result<(), Failure> {
    /// for warning in client.take_warnings() {
    ///     eprintln!("warning: {warning}");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn take_warnings(&self) -> Vec<String> {
        self.node.take_warnings()
    }

    /// Runs `call` on a separate copy of the RPC client. If the copy switches away from a faulty node, later
    /// calls skip that node too.
    fn call<T>(&self, call: impl FnOnce(&Node) -> Result<T, Failure>) -> Result<T, Failure> {
        let node = self.node.fork();
        let result = call(&node);
        self.node.current.fetch_max(node.current.into_inner(), Ordering::Relaxed);
        result.map_err(Failure::with_library_hint)
    }

    fn poll_payments(
        node: &Node,
        to: Address,
        after: Height,
        timeout: Duration,
    ) -> Result<Vec<Payment>, Failure> {
        if !node.verifies_responses() {
            Check::Skipped.demand()?;
        }
        let begun = Instant::now();
        loop {
            let mut views = node.checked_transactions(&Self::incoming_transaction_ids(node, to, after)?)?;
            // The caller resumes after the last returned height, so return nothing at or above an unproven
            // payment.
            let open =
                views.iter().filter(|view| !view.check.is_proven()).map(|view| view.value.height).min();
            views.retain(|view| open.is_none_or(|open| view.value.height < open));
            views.sort_by_key(|view| (view.value.height, view.value.index));
            views.dedup_by_key(|view| view.value.id);
            let payments = Vec::from_iter(views.into_iter().filter_map(|Checked { value: view, .. }| {
                let sent = view.transaction?;
                let height = view.height?;
                let pays =
                    view.receipt?.succeeded && sent.to == Some(to) && !sent.value.is_zero() && height > after;
                pays.then_some(Payment { id: view.id, from: sent.sender, amount: sent.value, height })
            }));
            if !payments.is_empty() || begun.elapsed() >= timeout {
                return Ok(payments);
            }
            node.pause(LOOK_EVERY)?;
        }
    }

    /// Returns the ids of the transactions sent to `to` in blocks above `after`, as reported by the node and
    /// unverified.
    fn incoming_transaction_ids(
        node: &Node,
        to: Address,
        after: Height,
    ) -> Result<Vec<TransactionId>, Failure> {
        let mut ids = Vec::new();
        let mut cursor = None;
        for _ in 0..PAGES {
            let page = node.history(to, cursor.as_deref(), PAGE, HistoryKinds::Transactions)?;
            if page.base_height > after {
                return Err(Failure::failed(
                    codes::PRUNED,
                    format!("the node has pruned the blocks up to {}", page.base_height),
                ));
            }
            let items = page.items.iter().take(PAGE as usize);
            ids.extend(
                items.filter(|item| item.height > after && item.to == Some(to)).filter_map(|item| item.id),
            );
            cursor = page.next_cursor;
            if cursor.is_none() || page.items.last().is_some_and(|item| item.height <= after) {
                return Ok(ids);
            }
        }
        Err(Failure::failed(
            codes::LIMIT_EXCEEDED,
            format!("the account has too many transactions above block {after}"),
        ))
    }
}

/// Connects to the first responsive node of the trusted network, and returns the node with its status.
#[doc(hidden)]
pub fn connect(nodes: &[Endpoint], trust: Trust) -> Result<(Node, StatusView), Failure> {
    let how_to_start = "check the address, and that the node runs";
    let all = Vec::from_iter(
        nodes.iter().map(|node| Located { url: node.0.clone(), how_to_start: how_to_start.to_owned() }),
    );
    let mut failure = Failure::usage(codes::BAD_RPC, "the list of nodes is empty");
    for located in &all {
        let mut node = Node::new(located.clone()).with_fallbacks(all.clone(), ());
        failure = match node.status() {
            Ok(mut status) if status.genesis_hash == trust.genesis_hash => {
                match node
                    .enable_verification(trust.clone(), &mut status)
                    .and_then(|()| node.require_genesis_if_verifying())
                {
                    Ok(()) => return Ok((node, status)),
                    Err(failure) => failure,
                }
            }
            Ok(_) => Failure::new(
                Exit::Verification,
                codes::WRONG_NETWORK,
                format!("{} belongs to another network", located.url),
            ),
            Err(error) => error.into(),
        };
    }
    Err(failure)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn an_endpoint_sends_its_token() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(stream).lines().map(Result::unwrap);
            lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>()
        });

        let endpoint = Endpoint::new(&url).unwrap().with_token("s3cret").unwrap();
        assert!(Client::connect(&[endpoint], B256::ZERO).is_err(), "the server sends no response");
        let headers = server.join().unwrap();
        assert!(headers.iter().any(|header| header == "authorization: Bearer s3cret"), "{headers:?}");
    }

    #[test]
    fn malformed_tokens_and_certificates_are_rejected() {
        let endpoint = Endpoint::new("https://localhost").unwrap();
        assert_eq!(endpoint.clone().with_token("two\nlines").unwrap_err().code(), codes::BAD_TOKEN);
        assert_eq!(endpoint.with_certificates("no certificate").unwrap_err().code(), codes::BAD_RPC_CA);
    }
}
