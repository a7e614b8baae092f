//! Lets the callers of equal queries to one peer share a request, as long as that request has not been sent.

use std::sync::Mutex;

use alloy_primitives::Bytes;
use libp2p::futures::FutureExt;
use libp2p::futures::future::{BoxFuture, Shared, WeakShared};

use super::error::RequestError;
use super::kind::Subject;
use super::lock::lock;

type QueryFuture = BoxFuture<'static, Result<Bytes, RequestError>>;

/// The queries that callers are waiting for, and that have not been sent yet.
#[derive(Default)]
pub(super) struct UnsentQueries(Mutex<Vec<UnsentQuery>>);

struct UnsentQuery {
    subject: Subject,
    query: Bytes,
    /// The reference is weak, so that a query is cancelled when its last caller leaves.
    response: WeakShared<QueryFuture>,
}

impl UnsentQueries {
    /// Returns the response to an equal query that has not been sent. Without one, `request` becomes that query.
    pub(super) fn join_or_insert(
        &self,
        subject: Subject,
        query: Bytes,
        request: QueryFuture,
    ) -> Shared<QueryFuture> {
        let mut unsent = lock(&self.0);
        let mut equal = unsent.iter().filter(|other| other.is_equal(subject, &query));
        if let Some(response) = equal.find_map(|equal| equal.response.upgrade()) {
            return response;
        }
        unsent.retain(|other| other.response.upgrade().is_some());
        let shared = request.shared();
        unsent.extend(shared.downgrade().map(|response| UnsentQuery { subject, query, response }));
        shared
    }

    /// Removes a query that is about to be sent.
    pub(super) fn remove(&self, subject: Subject, query: &Bytes) {
        lock(&self.0).retain(|other| !other.is_equal(subject, query));
    }
}

impl UnsentQuery {
    fn is_equal(&self, subject: Subject, query: &Bytes) -> bool {
        self.subject == subject && self.query == *query
    }
}
