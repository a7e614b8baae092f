//! Reads certificates from the sealed segments of the certificate log. Each segment has an index table with
//! one row per certificate, sorted by height.

use synod_consensus_core::committee::Certificate;
use synod_log::disk::Disk;
use synod_log::sealed::{Contents, Frame, Row, SealedSegments, Summary, Tables};
use synod_log::{LogError, LogOptions};
use synod_types::{Height, codec};

pub(crate) fn open_sealed<D: Disk>(disk: D, options: LogOptions) -> Result<SealedSegments<D>, LogError> {
    SealedSegments::open(
        disk,
        options,
        Tables { extra_bytes: 0, contents: index_frames, outlive_segments: false },
    )
}

/// Decodes the certificates in a log frame. Returns an empty list if the frame is malformed.
pub(crate) fn decode(payload: &[u8]) -> Vec<Certificate> {
    codec::decode::<_, FRAME_LIMIT>(payload).unwrap_or_default()
}

fn index_frames(frames: &[Frame<'_>]) -> Option<Contents> {
    let mut rows = Vec::new();
    for Frame { number, sector, payload } in frames {
        rows.extend((0..).zip(decode(payload)).map(|(at, certificate)| Row {
            height: certificate.statement.height.0,
            frame: *number,
            sector: *sector,
            at,
            extra: Vec::new(),
        }));
    }
    rows.sort_by_key(|row| row.height);
    let low = rows.first()?.height;
    let next = rows.last()?.height.saturating_add(1);
    Some(Contents { rows, low, next, ..Contents::default() })
}

/// Returns the lowest sealed certificate in the height range `height..end`, skipping damaged certificates.
pub(crate) fn lowest<D: Disk>(
    sealed: &SealedSegments<D>,
    height: Height,
    mut end: u64,
) -> Option<Certificate> {
    let mut best = None;
    let mut segment = 0;
    // Heights usually increase from segment to segment, so normally only the first matching segment is read.
    while let Some(summary) = sealed.summaries(|all| {
        all.iter()
            .find(|summary| {
                summary.begin.segment >= segment && summary.next > height.0 && summary.low.max(height.0) < end
            })
            .copied()
    }) {
        if let Some(found) =
            first_at_or_above(sealed, &summary, height).filter(|found| found.statement.height.0 < end)
        {
            end = found.statement.height.0;
            best = Some(found);
        }
        segment = summary.end.segment;
    }
    best
}

fn first_at_or_above<D: Disk>(
    sealed: &SealedSegments<D>,
    summary: &Summary,
    height: Height,
) -> Option<Certificate> {
    let row = |at| sealed.rows(summary, at..at + 1).ok()?.pop();
    let mut low = 0;
    let mut high = summary.rows;
    while low < high {
        let middle = low.midpoint(high);
        if row(middle)?.height < height.0 { low = middle + 1 } else { high = middle }
    }
    (low..summary.rows).find_map(|at| read(sealed, summary, &row(at)?))
}

fn read<D: Disk>(sealed: &SealedSegments<D>, summary: &Summary, row: &Row) -> Option<Certificate> {
    decode(&sealed.read(summary.begin.segment, row.frame, row.sector).ok()?).into_iter().nth(row.at as usize)
}

/// Returns all readable certificates in a sealed segment.
pub(crate) fn all_in<D: Disk>(sealed: &SealedSegments<D>, summary: &Summary) -> Vec<Certificate> {
    let mut frames = sealed.rows(summary, 0..summary.rows).unwrap_or_default();
    frames.retain(|row| row.at == 0);
    let payloads =
        frames.iter().filter_map(|row| sealed.read(summary.begin.segment, row.frame, row.sector).ok());
    payloads.flat_map(|payload| decode(&payload)).collect()
}

/// The maximum size of a frame in the certificate log, in bytes.
pub(in crate::driver) const FRAME_LIMIT: usize = 8 * 1024 * 1024;
