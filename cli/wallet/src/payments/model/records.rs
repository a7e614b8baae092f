//! Lets a command of the model run on a whole journal, or on a store that loads finished payments on demand.

use synod_types::{B256, TransactionId};

use crate::payments::engine::{Action, Engine, Input, Sign};
use crate::payments::error::PaymentError;
use crate::payments::journal::Journal;
use crate::payments::list::Entry;
use crate::payments::list::runs::Scope;
use crate::payments::record::{PaymentKey, PaymentRef};
use crate::payments::store::Store;
use crate::payments::tag::TagKey;

const READABLE: &str = "the journal is readable";

/// The operations of a command that may need finished payments.
pub(super) trait Records {
    fn loaded(&self) -> &Journal;
    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action;
    fn remember_tag_key(&mut self);
    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef>;
    fn match_rows(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &mut [Entry],
    ) -> Result<usize, PaymentError>;
    fn report_list(&mut self, rows: &[PaymentKey]);
    fn report_payment(&mut self, engine: &Engine, key: PaymentKey);
}

impl Records for Journal {
    fn loaded(&self) -> &Journal {
        self
    }

    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action {
        engine.step(self, input, signer)
    }

    fn remember_tag_key(&mut self) {
        self.account.tag_key = Some(TagKey(B256::ZERO));
    }

    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef> {
        self.locate_current(id)
    }

    fn match_rows(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &mut [Entry],
    ) -> Result<usize, PaymentError> {
        Store::in_memory(self.clone()).match_rows(run, scope, entries)
    }

    fn report_list(&mut self, rows: &[PaymentKey]) {
        self.finish_list(rows);
    }

    fn report_payment(&mut self, engine: &Engine, key: PaymentKey) {
        engine.mark_reported_with_warnings(self, key);
    }
}

impl Records for Store {
    fn loaded(&self) -> &Journal {
        self.journal()
    }

    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action {
        Self::step(self, engine, input, signer).expect(READABLE)
    }

    fn remember_tag_key(&mut self) {
        self.update(Journal::remember_tag_key).expect(READABLE);
    }

    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef> {
        self.locate_current(id).expect(READABLE)
    }

    fn match_rows(
        &mut self,
        run: &str,
        scope: Scope<'_>,
        entries: &mut [Entry],
    ) -> Result<usize, PaymentError> {
        Self::match_rows(self, run, scope, entries)
    }

    fn report_list(&mut self, rows: &[PaymentKey]) {
        self.mark_results_shown(rows).expect(READABLE);
    }

    fn report_payment(&mut self, engine: &Engine, key: PaymentKey) {
        self.update(|journal| engine.mark_reported_with_warnings(journal, key)).expect(READABLE);
    }
}
