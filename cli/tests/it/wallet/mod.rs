//! Tests `synod wallet`.

mod advice;
pub(crate) mod bookkeeping;
mod bumps;
mod cancelled_rows;
mod contacts;
mod everyday;
mod false_responses;
#[cfg(target_os = "linux")]
mod full_disk;
mod groups;
mod keys;
mod library_calls;
mod list_columns;
mod other_machines;
mod owed_payments;
mod passwords;
mod payment_lists;
mod payment_warnings;
mod payments;
mod query_counts;
mod recovery;
mod retries;
mod slow_responses;
mod stale_payments;
mod stale_receipts;
mod tokens;
mod treasurer;
mod unruly_treasurer;
mod unsafe_recipients;
