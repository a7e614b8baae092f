//! Lets a command of the model run on a whole journal, or on a store that loads finished payments on demand.

use synod_types::{B256, TransactionId};

use crate::payments::engine::{Action, Engine, Input, Sign};
use crate::payments::journal::Journal;
use crate::payments::name::TagKey;
use crate::payments::record::{PaymentKey, PaymentRef};
use crate::payments::store::Store;

const READABLE: &str = "the journal is readable";

/// The operations of a command that may need finished payments.
pub(super) trait Records {
    fn loaded(&self) -> &Journal;
    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action;
    fn edit(&mut self, change: impl FnOnce(&mut Journal));
    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef>;
    fn payments_of_run(&mut self, run: &str) -> Vec<PaymentRef>;
    fn report_list(&mut self, rows: &[PaymentKey]);

    fn remember_tag_key(&mut self) {
        self.edit(|journal| journal.account.tag_key = Some(TagKey(B256::ZERO)));
    }
}

impl Records for Journal {
    fn loaded(&self) -> &Journal {
        self
    }

    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action {
        engine.step(self, input, signer)
    }

    fn edit(&mut self, change: impl FnOnce(&mut Journal)) {
        change(self);
    }

    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef> {
        self.locate_current(id)
    }

    fn payments_of_run(&mut self, run: &str) -> Vec<PaymentRef> {
        self.all().filter(|payment| self.record(*payment).is_in_run(run)).collect()
    }

    fn report_list(&mut self, rows: &[PaymentKey]) {
        self.finish_list(rows);
    }
}

impl Records for Store {
    fn loaded(&self) -> &Journal {
        self.journal()
    }

    fn step(&mut self, engine: &mut Engine, input: Input, signer: Option<&dyn Sign>) -> Action {
        Self::step(self, engine, input, signer).expect(READABLE)
    }

    fn edit(&mut self, change: impl FnOnce(&mut Journal)) {
        self.update(change).expect(READABLE);
    }

    fn find_if_still_listed(&mut self, id: TransactionId) -> Option<PaymentRef> {
        self.locate_current(id).expect(READABLE)
    }

    fn payments_of_run(&mut self, run: &str) -> Vec<PaymentRef> {
        Self::payments_of_run(self, run).expect(READABLE)
    }

    fn report_list(&mut self, rows: &[PaymentKey]) {
        self.mark_results_shown(rows).expect(READABLE);
    }
}
