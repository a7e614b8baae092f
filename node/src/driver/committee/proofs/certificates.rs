//! Stores finality certificates on disk, in their own log.
//!
//! Certificates are written a few times a second, and blocks never wait for these writes. If a power failure
//! loses some certificates, the members attest their blocks again, since the blocks themselves are in the
//! block log. The exception is the certificate of an epoch's last block, which is synced before the next
//! epoch begins.
//!
//! Full segments are sealed ([`super::sealed_certificates`]), so startup reads only the newest segments. Each
//! member's latest signature is kept in a separate file, because it may be much older.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, bounded, select};
use synod_consensus_core::committee::{Certificate, MemberIndex};
use synod_log::disk::{Disk, DiskError, DiskFile};
use synod_log::sealed::SealedSegments;
use synod_log::{
    FrameLog, FrameNumber, LogError, LogOptions, Opened, Salt, create, open_from, restore_marker,
};
use synod_types::hash::sha256;
use synod_types::{Height, codec};

use super::sealed_certificates::{FRAME_LIMIT, decode, lowest, open_sealed};
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::stall::{self, Activity};
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::{NodeDisk, open_disk};

/// The maximum number of finality certificates waiting to be written to disk. If the queue is full, a new
/// certificate is not written. This is safe, because any later certificate also proves the earlier blocks
/// final.
const QUEUE: usize = 4_096;
/// The time for which certificates are collected before each write to disk.
const PACE: Duration = Duration::from_millis(100);
/// The number of recent certificates kept in memory.
const RECENT: usize = 1_024;
/// The maximum number of certificates in one record (frame) of the log. The limit ensures that a record fits
/// into one log file even if each certificate has 64 signatures.
pub(crate) const GROUP: usize = 128;
/// The name of the file that stores the latest certificate signed by each member.
const SIGNERS: &str = "signers";

/// The persistent store of finality certificates. Clones share their state.
pub(crate) struct CertificateStore<D: Disk> {
    shared: Arc<Mutex<IndexedLog<D>>>,
    /// This lock is never held during a disk operation, so async tasks and the `wire` thread may take it.
    latest: Arc<Mutex<LatestCertificates>>,
    /// A lock that a writer holds from appending a record until it is synced, because the log allows only one
    /// unsynced record. Readers do not take this lock.
    writing: Arc<Mutex<()>>,
    sealed: Arc<SealedSegments<D>>,
    disk: Arc<D>,
    certificate_added: Arc<Condvar>,
    queue: Sender<Certificate>,
}

impl<D: Disk> Clone for CertificateStore<D> {
    fn clone(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            latest: Arc::clone(&self.latest),
            writing: Arc::clone(&self.writing),
            sealed: Arc::clone(&self.sealed),
            disk: Arc::clone(&self.disk),
            certificate_added: Arc::clone(&self.certificate_added),
            queue: self.queue.clone(),
        }
    }
}

struct IndexedLog<D: Disk> {
    log: FrameLog<D>,
    /// Maps a block height to the log record (frame) that holds its certificate. Only the newest log segments
    /// are covered, because older, sealed segments have an index on disk.
    frames: BTreeMap<Height, FrameNumber>,
}

/// The certificates that are kept in memory.
#[derive(Default)]
struct LatestCertificates {
    recent: VecDeque<Certificate>,
    newest: Option<Certificate>,
    /// The highest certificate signed by each member, keyed by the member's index in that certificate's
    /// epoch.
    by_signer: BTreeMap<MemberIndex, Arc<Certificate>>,
}

impl<D> CertificateStore<D>
where
    D: Disk + Send + 'static,
    D::File: Send + Sync,
{
    /// Opens or creates the log of finality certificates. A damaged log is repaired by dropping the damaged
    /// records and keeping all intact certificates.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub(crate) fn open(disk: D, options: LogOptions) -> Result<(Self, Receiver<Certificate>), LogError>
    where
        D: Clone,
    {
        let mut saved = Vec::new();
        let (log, sealed) = loop {
            if let Err(error @ LogError::Disk(_)) = restore_marker(&disk, &options) {
                return Err(error);
            }
            let sealed = open_sealed(disk.clone(), options)?;
            match open_from(disk.clone(), options, Some(sealed.boundary()), &mut |_, _| {}) {
                Ok(Opened::Whole(log, _)) => break (log, sealed),
                Err(error @ LogError::Disk(_)) => return Err(error),
                Ok(Opened::Damaged(log)) => {
                    let later = (log.damage()[0].first.0..log.span().end.0).map(FrameNumber);
                    saved.extend(
                        later.filter_map(|frame| log.read(frame).ok()).flat_map(|good| decode(&good)),
                    );
                    log.truncate_at_damage()?;
                }
                Err(_) => {
                    // The log is unusable. Start a new log, since certificates can be obtained again.
                    for name in disk.list()? {
                        disk.remove(&name)?;
                    }
                    break (create(disk.clone(), options, 0)?, open_sealed(disk.clone(), options)?);
                }
            }
        };
        let mut store = IndexedLog { log, frames: BTreeMap::new() };
        let mut latest = LatestCertificates::default();
        read_latest_by_signer(&disk).into_iter().for_each(|certificate| latest.note(certificate));
        let mut number = store.log.floor();
        while number < store.log.next_frame() {
            for certificate in read(&store.log, number).unwrap_or_default() {
                store.frames.insert(certificate.statement.height, number);
                latest.note(certificate);
            }
            number.0 += 1;
        }
        let (queue, waiting) = bounded(QUEUE);
        let shared = Arc::new(Mutex::new(store));
        let latest = Arc::new(Mutex::new(latest));
        let sealed = Arc::new(sealed);
        let disk = Arc::new(disk);
        let certificates = Self {
            shared,
            latest,
            writing: Arc::default(),
            sealed,
            disk,
            certificate_added: Arc::default(),
            queue,
        };
        saved.chunks(GROUP).try_for_each(|group| certificates.store_all_durably(group))?;
        Ok((certificates, waiting))
    }

    /// Starts the thread that writes certificates to disk.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(crate) fn spawn(
        &self,
        waiting: Receiver<Certificate>,
        stop: StopHandle,
    ) -> std::io::Result<JoinHandle<()>> {
        let shared = Arc::clone(&self.shared);
        let writing = Arc::clone(&self.writing);
        std::thread::Builder::new()
            .name("certificates".to_owned())
            .spawn(move || run_writer(&shared, &writing, &waiting, &stop))
    }

    /// Stores a certificate. It is visible to readers immediately, and is written to disk in the background.
    pub(crate) fn store_in_background(&self, certificate: &Certificate) {
        self.latest().note(certificate.clone());
        self.certificate_added.notify_all();
        if self.queue.try_send(certificate.clone()).is_err() {
            tracing::debug!(height = %certificate.statement.height, "the queue is full: a certificate was \
                                                                     not written to disk");
        }
    }

    /// Stores a certificate and waits until it is durable.
    ///
    /// # Errors
    /// Fails on an I/O error, after which the node must stop.
    pub(in crate::driver) fn store_durably(&self, certificate: &Certificate) -> Result<(), LogError> {
        self.store_all_durably(std::slice::from_ref(certificate))
    }

    /// Stores up to [`GROUP`] certificates and waits until they are durable.
    pub(crate) fn store_all_durably(&self, group: &[Certificate]) -> Result<(), LogError> {
        append(&self.shared, &self.writing, group)?;
        group.iter().for_each(|certificate| self.latest().note(certificate.clone()));
        self.certificate_added.notify_all();
        Ok(())
    }

    pub(in crate::driver) fn sealed(&self) -> &SealedSegments<D> {
        &self.sealed
    }

    /// Seals the next full log segment, replacing its in-memory index with an index on disk. Returns false if
    /// no segment is due.
    pub(crate) fn seal_next(&self) -> Result<bool, LogError> {
        if !self.sealed.is_due()? {
            return Ok(false);
        }
        write_latest_by_signer(&*self.disk, &self.newest_of_each_signer())?;
        self.sealed.seal_next()?;
        let boundary = self.sealed.boundary();
        let mut store = self.lock();
        store.frames.retain(|_, frame| *frame >= boundary.frame);
        store.log.forget_below(boundary.segment);
        Ok(true)
    }

    /// Removes the oldest sealed segments whose certificates are all below `height`.
    pub(in crate::driver) fn remove_below(&self, height: Height) -> Result<(), LogError> {
        // Always keep the last sealed segment, because startup may need to read it.
        let first = self.sealed.summaries(|all| {
            all.iter().find(|summary| summary.next > height.0).or(all.last()).map(|summary| summary.begin)
        });
        first.map_or(Ok(()), |floor| self.lock().log.remove_below(floor, &self.sealed))
    }

    /// Returns the certificate with the greatest height.
    pub(crate) fn newest(&self) -> Option<Certificate> {
        self.latest().newest.clone()
    }

    /// Returns, for each member, the highest certificate that contains its signature.
    pub(in crate::driver) fn newest_of_each_signer(&self) -> Vec<Certificate> {
        let latest = self.latest();
        let distinct: BTreeMap<Height, &Certificate> = latest
            .by_signer
            .values()
            .map(|certificate| (certificate.statement.height, &**certificate))
            .collect();
        distinct.into_values().cloned().collect()
    }

    /// Waits for a certificate at or above `height`, and returns the lowest such certificate. Returns `None`
    /// if the deadline `until` passes first.
    pub(in crate::driver) fn wait_for(&self, height: Height, until: Instant) -> Option<Certificate> {
        loop {
            let latest = self.latest();
            if latest.newest.as_ref().is_some_and(|newest| newest.statement.height >= height) {
                drop(latest);
                return self.covering(height);
            }
            let left = until.checked_duration_since(Instant::now())?;
            drop(self.certificate_added.wait_timeout(latest, left).unwrap_or_else(PoisonError::into_inner));
        }
    }

    /// Returns the lowest certificate that covers the block at `height`, which is the block's own certificate
    /// or a descendant's.
    pub(in crate::driver) fn covering(&self, height: Height) -> Option<Certificate> {
        let newer = self.covering_in_memory(height);
        lowest(&self.sealed, height, newer.as_ref().map_or(u64::MAX, |newer| newer.statement.height.0))
            .or(newer)
    }

    /// Returns the lowest certificate at or above `height`, ignoring sealed log segments.
    fn covering_in_memory(&self, height: Height) -> Option<Certificate> {
        let latest = self.latest();
        let known = latest.recent.iter().filter(|certificate| certificate.statement.height >= height);
        let recent = known.min_by_key(|certificate| certificate.statement.height).cloned();
        drop(latest);
        let store = self.lock();
        let Some((at, frame)) = store.frames.range(height..).next() else { return recent };
        if recent.as_ref().is_some_and(|certificate| certificate.statement.height <= *at) {
            return recent;
        }
        let stored = read(&store.log, *frame).unwrap_or_default();
        stored.into_iter().find(|certificate| certificate.statement.height == *at).or(recent)
    }

    fn latest(&self) -> MutexGuard<'_, LatestCertificates> {
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, IndexedLog<D>> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LatestCertificates {
    fn note(&mut self, certificate: Certificate) {
        let is_newer = |known: &Certificate| certificate.statement.height > known.statement.height;
        if self.newest.as_ref().is_none_or(is_newer) {
            self.newest = Some(certificate.clone());
        }
        let shared = Arc::new(certificate.clone());
        for signer in certificate.signatures.members() {
            if self.by_signer.get(&signer).is_none_or(|known| is_newer(known)) {
                self.by_signer.insert(signer, Arc::clone(&shared));
            }
        }
        self.recent.push_back(certificate);
        if self.recent.len() > RECENT {
            self.recent.pop_front();
        }
    }
}

fn read<D: Disk>(log: &FrameLog<D>, number: FrameNumber) -> Option<Vec<Certificate>> {
    Some(decode(&log.read(number).ok()?))
}

/// Reads the checksummed file that stores the latest certificate signed by each member. Returns an empty list
/// if the file is missing or damaged. The node then knows only the signatures in the newest segments of the
/// certificate log.
fn read_latest_by_signer<D: Disk>(disk: &D) -> Vec<Certificate> {
    let read = || {
        let file = disk.open(SIGNERS).ok()?;
        let mut bytes =
            vec![0; usize::try_from(file.length().ok()?).ok().filter(|length| *length <= FRAME_LIMIT)?];
        file.read_at(0, &mut bytes).ok()?;
        let (bytes, hash) = bytes.split_last_chunk::<32>()?;
        (sha256(&[bytes]) == *hash).then(|| decode(bytes))
    };
    read().unwrap_or_default()
}

fn write_latest_by_signer<D: Disk>(disk: &D, certificates: &[Certificate]) -> Result<(), DiskError> {
    let draft = format!("{SIGNERS}.draft");
    let bytes = codec::encode(certificates);
    match disk.remove(&draft) {
        Err(DiskError::NotFound { .. }) => {}
        removed => removed?,
    }
    let file = disk.create(&draft)?;
    file.write_at(0, &[&bytes[..], sha256(&[&bytes]).as_slice()].concat())?;
    file.sync_data()?;
    disk.rename(&draft, SIGNERS)
}

fn run_writer<D: Disk>(
    shared: &Mutex<IndexedLog<D>>,
    writing: &Mutex<()>,
    waiting: &Receiver<Certificate>,
    stop: &StopHandle,
) {
    loop {
        let first = select! {
            recv(waiting) -> received => received.ok(),
            recv(stop.signal()) -> _ => None,
        };
        let is_last = first.is_none();
        if !is_last {
            // Collect more certificates without waking the thread for each. A shutdown ends the pause early.
            let _ = stop.signal().recv_timeout(PACE);
        }
        let gathered: Vec<Certificate> = first.into_iter().chain(waiting.try_iter()).collect();
        for group in gathered.chunks(GROUP) {
            if let Err(error) = stall::run_as_activity(Activity::Step, || append(shared, writing, group)) {
                return stop.fail(format!("certificates/: {error}"));
            }
        }
        if is_last {
            return;
        }
    }
}

fn append<D: Disk>(
    shared: &Mutex<IndexedLog<D>>,
    writing: &Mutex<()>,
    group: &[Certificate],
) -> Result<(), LogError> {
    let _writing = writing.lock().unwrap_or_else(PoisonError::into_inner);
    let mut store = shared.lock().unwrap_or_else(PoisonError::into_inner);
    let number = store.log.append(&codec::encode(group))?;
    let sync = store.log.pending_sync();
    drop(store);
    // The lock is released here, so that readers do not wait for the disk.
    let synced = sync.map_or(Ok(()), |sync| sync());
    let mut store = shared.lock().unwrap_or_else(PoisonError::into_inner);
    store.log.finish_commit(synced)?;
    if number.0 == 1 {
        // A new log counts as fully created only after its end has been recorded once.
        store.log.note_end()?;
    }
    store.frames.extend(group.iter().map(|certificate| (certificate.statement.height, number)));
    Ok(())
}

/// The segment size of the certificate log, in bytes. Segments are small because certificates are small and
/// written only a few times a second.
const CERTIFICATES_SEGMENT: u32 = 1 << 20;

/// Opens the certificate store in a data directory. The returned receiver must be passed to the writer
/// thread.
pub(crate) fn open_certificates(
    folder: &Path,
    sync: bool,
) -> Result<(CertificateStore<NodeDisk>, Receiver<Certificate>), NodeError> {
    let disk = open_disk(&folder.join("certificates"), sync)?;
    let options = LogOptions {
        segment_bytes: CERTIFICATES_SEGMENT,
        step_bytes: CERTIFICATES_SEGMENT,
        keeps: 0,
        ..LogOptions::votes(Salt(random_bytes()?))
    };
    CertificateStore::open(disk, options).map_err(NodeError::Certificates)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::committee::fixture::Four;
    use synod_log::Salt;
    use synod_log::disk::SimDisk;
    use synod_types::{B256, BlockHash};

    fn options() -> LogOptions {
        LogOptions { segment_bytes: 64 << 10, step_bytes: 16 << 10, ..LogOptions::votes(Salt([1; 16])) }
    }

    fn certificate_at(height: u64) -> Certificate {
        Four::new(1).certificate(height, BlockHash(B256::with_last_byte(height as u8)))
    }

    fn covering_height(store: &CertificateStore<SimDisk>, asked: u64) -> Option<u64> {
        store.covering(Height(asked)).map(|certificate| certificate.statement.height.0)
    }

    /// Stores certificates, and waits until the writer has ended.
    fn store_and_wait(disk: &SimDisk, kept: &[u64]) {
        let (store, waiting) = CertificateStore::open(disk.clone(), options()).unwrap();
        let stop = StopHandle::new();
        let thread = store.spawn(waiting, stop.clone()).unwrap();
        for height in kept {
            store.store_in_background(&certificate_at(*height));
        }
        drop(store);
        thread.join().unwrap();
        assert!(!stop.is_stopping());
    }

    #[test]
    fn certificates_survive_a_restart_and_cover_the_blocks_below_them() {
        let disk = SimDisk::new(0);
        store_and_wait(&disk, &[1, 2, 5]);
        store_and_wait(&disk, &[9]);
        let (store, _waiting) = CertificateStore::open(disk, options()).unwrap();
        assert_eq!(store.newest(), Some(certificate_at(9)));
        let covered: Vec<_> = (0..=10).map(|asked| covering_height(&store, asked)).collect();
        let one = Some(1);
        let two = Some(2);
        let five = Some(5);
        let nine = Some(9);
        assert_eq!(covered, [one, one, two, five, five, five, nine, nine, nine, nine, None]);
        store.store_in_background(&certificate_at(10));
        assert_eq!(covering_height(&store, 10), Some(10), "readers do not wait for the disk");
    }

    /// Each frame is synced before the next one is written, whichever thread writes it.
    #[test]
    fn concurrent_durable_and_background_stores_do_not_fail_the_writer() {
        let roomy = LogOptions { segment_bytes: 1 << 20, step_bytes: 1 << 20, ..options() };
        let (store, waiting) = CertificateStore::open(SimDisk::new(0), roomy).unwrap();
        let stop = StopHandle::new();
        let writer = store.spawn(waiting, stop.clone()).unwrap();
        let certificate = certificate_at(1);
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| {
                    for _ in 0..300 {
                        store.store_in_background(&certificate);
                        store.store_durably(&certificate).unwrap();
                    }
                });
            }
        });
        assert!(!stop.is_stopping(), "the writer failed");
        drop(store);
        writer.join().unwrap();
    }

    #[test]
    fn a_damaged_log_of_certificates_loses_only_its_damaged_frames() {
        let disk = SimDisk::new(0);
        store_and_wait(&disk, &[1]);
        store_and_wait(&disk, &[3]);
        assert!(disk.flip("0000000000.seg", 8_192 + 150, 1) && disk.flip("marker", 20, 1));
        assert_eq!(covering_height(&CertificateStore::open(disk.clone(), options()).unwrap().0, 1), Some(3));
        store_and_wait(&disk, &[4]);
        let (store, _waiting) = CertificateStore::open(disk, options()).unwrap();
        assert_eq!(store.newest(), Some(certificate_at(4)));
    }

    #[test]
    fn a_wait_for_a_certificate_gets_it_or_times_out() {
        let (store, _waiting) = CertificateStore::open(SimDisk::new(0), options()).unwrap();
        assert_eq!(store.wait_for(Height(1), Instant::now()), None);
        let waiter = store.clone();
        let long = Instant::now() + Duration::from_mins(10);
        let thread = std::thread::spawn(move || waiter.wait_for(Height(2), long));
        store.store_in_background(&certificate_at(1));
        store.store_in_background(&certificate_at(3));
        assert_eq!(thread.join().unwrap(), Some(certificate_at(3)));
    }
}
