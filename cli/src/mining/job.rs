//! Converts unsolved blocks into jobs for the mining threads.

use std::sync::Arc;

use synod_api::codes;
use synod_api::types::TemplateView;
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::pow::Target;
use synod_miner::{Job, JobId, NONCES};
use synod_types::Header;
use synod_types::hash::sha256;

/// The number of extra-nonce values reserved for each mining job. Each value gives a new block header with
/// 2^32 nonces to try, so no machine exhausts the range.
pub(crate) const EXTRA_NONCES: u64 = 1 << 32;

/// Builds a mining job from a node's block template.
pub(crate) fn of_template(template: &TemplateView, id: JobId, first_extra_nonce: u64) -> Outcome<Job> {
    let header = template.header.as_ref().try_into();
    let header = Header::from_bytes(
        header
            .map_err(|_| bad_template_failure(format!("its header has {} bytes", template.header.len())))?,
    );
    let job = of_header(header, template.bits, &template.commitment, id, first_extra_nonce)?;
    Ok(Job { time_roll_s: template.max_time.saturating_sub(header.time), ..job })
}

/// Builds a mining job from a header and its encoded commitment, whose last 8 bytes are the extra nonce.
pub(super) fn of_header(
    header: Header,
    bits: u32,
    commitment: &[u8],
    id: JobId,
    first_extra_nonce: u64,
) -> Outcome<Job> {
    let target = Target::from_compact(bits).map_err(bad_template_failure)?;
    let (prefix, _) = commitment
        .split_last_chunk::<8>()
        .ok_or_else(|| bad_template_failure("its commitment is too short"))?;
    let prefix = prefix.to_vec();
    let header_of = move |extra_nonce: u64| {
        Header { commitment: sha256(&[&prefix, &extra_nonce.to_be_bytes()]), ..header }.to_bytes()
    };
    Ok(Job {
        id,
        template: Arc::new(header_of),
        target: target.to_number(),
        nonces: 0..NONCES,
        extra_nonces: first_extra_nonce..first_extra_nonce + EXTRA_NONCES,
        time_roll_s: 0,
        search_on: false,
    })
}

fn bad_template_failure(problem: impl std::fmt::Display) -> Failure {
    Failure::failed(codes::BAD_TEMPLATE, format!("the node sent an invalid template: {problem}"))
}
