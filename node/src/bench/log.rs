//! The benchmark thread that appends decided payloads to a log. All queued payloads share one frame and one
//! sync, and only then are they reported to the consensus thread as executed.
//!
//! Under a Byzantine fault model, each group is synced immediately, because this member's attestation depends
//! on it. Under a crash fault model, a decided payload is already in the vote journals of a quorum that
//! includes this member, and can be recovered from there. Clients therefore get their response as soon as the
//! payload is executed. The log is synced slightly later, like a database file after its write-ahead log, and
//! the vote journal keeps everything until then.

use std::path::Path;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::{B256, Bytes};
use crossbeam_channel::{Receiver, Sender, select};
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::committee::{Certificate, Outcome};
use synod_log::disk::RealDisk;
use synod_log::{Damage, FrameLog, FrameNumber, LogError, LogOptions, Opened, Salt, create, open};
use synod_types::committee::FaultModel;
use synod_types::hash::sha256;
use synod_types::{BlockHash, Height, Position, Slot};

use super::calls::ClientRequests;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;

/// The name of the payload log's directory within the data directory.
pub(super) const FOLDER: &str = "ordered";
/// The size in bytes above which a log frame is written immediately.
const FRAME: usize = 4 << 20;
/// With a crash-fault-tolerant protocol, disk syncs are batched. The log is synced once this many decided
/// proposals are waiting.
const MOST_SLOTS: usize = 8;
/// With a crash-fault-tolerant protocol, the longest time that a decided proposal waits before the log is
/// synced to disk.
const MAX_SYNC_DELAY: Duration = Duration::from_millis(10);
/// An effectively infinite timeout, used while there is nothing to sync.
const LONG: Duration = Duration::from_hours(1);
/// A special value of a log entry's length field, which marks a gap in the log. It is followed by the number
/// of consensus decisions that this node missed while it lagged behind.
const SKIPPED: u32 = u32::MAX;
/// The domain separation tag for the hash chain of decided payloads.
const TAG: &[u8] = b"synod/ordered/v1";

/// A task that the consensus thread sends to the thread that writes the benchmark's log.
pub(super) enum LogTask {
    /// Append a decided payload.
    Append {
        /// The epoch and slot in which the payload was decided.
        position: Position,
        /// The payload, which is empty if the slot was decided as a no-op.
        body: Bytes,
        /// The payload's digest, or zero if the payload is empty.
        digest: B256,
    },
    /// Skip ahead to the log position that `certificate` proves final, because this node has fallen behind.
    Skip { certificate: Certificate },
}

/// The state of the thread that appends decided payloads to the log.
pub(super) struct Appender {
    log: FrameLog<NodeDisk>,
    calls: Arc<ClientRequests>,
    model: FaultModel,
    /// True if a disk sync may be delayed, so that it covers more decided proposals.
    delays_syncs: bool,
    answers: Sender<Input<Agreement>>,
    head: B256,
    /// The consensus sequence number (slot) of the newest log entry.
    last: Slot,
    /// The buffer for the next write to the log. Each payload is stored as a four-byte length followed by its
    /// bytes.
    frame: Vec<u8>,
    written: Vec<(Position, BlockHash)>,
    /// The arrival time of the oldest unsynced payload.
    since: Instant,
}

impl Appender {
    /// Creates a new payload log, which must not exist yet.
    pub(super) fn create(
        disk: NodeDisk,
        salt: Salt,
        calls: Arc<ClientRequests>,
        model: FaultModel,
        answers: Sender<Input<Agreement>>,
    ) -> Result<Self, LogError> {
        let log = create(disk, LogOptions::blocks(salt), 0)?;
        let head = B256::ZERO;
        let last = Slot(0);
        Ok(Self {
            log,
            calls,
            model,
            delays_syncs: model == FaultModel::Crash,
            answers,
            head,
            last,
            frame: Vec::new(),
            written: Vec::new(),
            since: Instant::now(),
        })
    }

    /// Disables delayed syncs, for protocols that propose the next payload only after the previous payload is
    /// durable.
    pub(super) fn without_delayed_syncs(self) -> Self {
        Self { delays_syncs: false, ..self }
    }

    /// Starts the log thread.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn spawn(
        mut self,
        tasks: Receiver<LogTask>,
        stop: StopHandle,
    ) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("execution".to_owned()).spawn(move || {
            loop {
                let first = select! {
                    recv(tasks) -> task => task.ok(),
                    recv(stop.signal()) -> _ => None,
                    default(self.time_until_sync()) => {
                        if let Err(error) = self.commit() {
                            return stop.fail(error.to_string());
                        }
                        continue;
                    }
                };
                let is_last = first.is_none();
                let group = first.into_iter().chain(tasks.try_iter());
                let done = group.into_iter().try_for_each(|task| self.carry_out(task));
                let done = done.and_then(|()| if is_last { self.commit() } else { self.sync_if_due() });
                if let Err(error) = done {
                    return stop.fail(error.to_string());
                }
                if is_last {
                    return;
                }
            }
        })
    }

    fn carry_out(&mut self, task: LogTask) -> Result<(), LogError> {
        match task {
            LogTask::Append { position, body, digest } => {
                self.calls.note_decided(digest, Height(position.slot.0));
                let place = [position.epoch.0.to_be_bytes(), position.slot.0.to_be_bytes()].concat();
                self.head = sha256(&[TAG, self.head.as_slice(), &place, digest.as_slice()]);
                // A payload is far shorter than 4 GiB.
                self.frame.extend_from_slice(&(body.len() as u32).to_be_bytes());
                self.frame.extend_from_slice(&body);
                if self.written.is_empty() {
                    self.since = Instant::now();
                }
                self.written.push((position, BlockHash(self.head)));
                self.last = position.slot;
                if self.frame.len() > FRAME {
                    self.commit()?;
                }
            }
            LogTask::Skip { certificate } => self.skip_to_certificate(&certificate)?,
        }
        Ok(())
    }

    /// Lets a lagging node skip ahead to the log position that `certificate` proves final, and logs how many
    /// entries it missed. The missed entries are not fetched: a quorum already stores them, and the benchmark
    /// needs only their count.
    fn skip_to_certificate(&mut self, certificate: &Certificate) -> Result<(), LogError> {
        self.commit()?;
        let slot = certificate.slot();
        if let Some(missing) = slot.0.checked_sub(self.last.0).filter(|missing| *missing > 0) {
            self.log.append(&[&SKIPPED.to_be_bytes()[..], &missing.to_be_bytes()].concat())?;
            self.log.commit()?;
            self.last = slot;
            self.head = certificate.statement.block_hash.0;
            tracing::warn!(%slot, missing, "this member fell behind, and skips ahead to the certified slot");
        }
        let position = Position { epoch: certificate.statement.position.epoch, slot: self.last };
        self.send_to_consensus(Input::Done(Outcome::Installed {
            position,
            block_hash: BlockHash(self.head),
        }));
        Ok(())
    }

    /// Responds to the clients of all decided proposals without waiting for the log to be synced, because a
    /// quorum has already stored the proposals. Does nothing with a Byzantine-fault-tolerant protocol, whose
    /// clients must wait for a finality certificate.
    fn respond_before_sync(&self) {
        if let (FaultModel::Crash, Some((last, _))) = (self.model, self.written.last()) {
            self.calls.finalise_up_to(Height(last.slot.0));
        }
    }

    /// Finishes a batch of tasks by syncing the log, unless the sync may still be delayed.
    fn sync_if_due(&mut self) -> Result<(), LogError> {
        if self.delays_syncs {
            self.respond_before_sync();
            let is_late = self.since.elapsed() >= MAX_SYNC_DELAY;
            if self.written.len() < MOST_SLOTS && !is_late {
                return Ok(());
            }
        }
        self.commit()
    }

    /// Returns how long the thread may wait for another task before it must sync the log.
    fn time_until_sync(&self) -> Duration {
        if self.written.is_empty() { LONG } else { MAX_SYNC_DELAY.saturating_sub(self.since.elapsed()) }
    }

    fn commit(&mut self) -> Result<(), LogError> {
        if self.written.is_empty() {
            return Ok(());
        }
        self.respond_before_sync();
        self.log.append(&self.frame)?;
        self.frame.clear();
        self.log.commit()?;
        for (position, block_hash) in std::mem::take(&mut self.written) {
            self.send_to_consensus(Input::Executed { position, block_hash });
        }
        Ok(())
    }

    fn send_to_consensus(&self, input: Input<Agreement>) {
        // The send fails only if the member is shutting down.
        let _ = self.answers.send(input);
    }
}

/// The reason why [`ordered_log`] did not reach the end of the log.
#[derive(Debug, thiserror::Error)]
pub enum OrderedLogError<E> {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("damaged: {0:?}")]
    Damaged(Vec<Damage>),
    #[error("frame {0:?} is cut short")]
    CutShort(FrameNumber),
    /// The caller's function rejected a slot.
    #[error("{0}")]
    Rejected(E),
}

/// Reads a stopped member's payload log, and calls `each` with the payloads of every decided slot, in order.
/// `None` stands for a slot that the member skipped while catching up.
///
/// # Errors
/// Fails if the log cannot be read or `each` fails.
pub fn ordered_log<E>(
    folder: &Path,
    mut each: impl FnMut(Option<&[u8]>) -> Result<(), E>,
) -> Result<(), OrderedLogError<E>> {
    let disk = RealDisk::open(&folder.join(FOLDER)).map_err(LogError::Disk)?;
    let log = match open(disk, LogOptions::blocks(Salt([0; 16])))? {
        Opened::Whole(log, _) => log,
        Opened::Damaged(damaged) => return Err(OrderedLogError::Damaged(damaged.damage().to_vec())),
    };
    let mut number = log.floor();
    while number < log.next_frame() {
        let frame = log.read(number)?;
        let mut rest = &frame[..];
        let cut = || OrderedLogError::<E>::CutShort(number);
        while let Some((length, after)) = rest.split_first_chunk::<4>() {
            let length = u32::from_be_bytes(*length);
            if length == SKIPPED {
                let (missing, after) = after.split_first_chunk::<8>().ok_or_else(cut)?;
                (0..u64::from_be_bytes(*missing))
                    .try_for_each(|_| each(None))
                    .map_err(OrderedLogError::Rejected)?;
                rest = after;
                continue;
            }
            let (body, after) = after.split_at_checked(length as usize).ok_or_else(cut)?;
            // A no-op slot has an empty payload. All other payloads begin with a timestamp.
            each(Some(body.get(8..).unwrap_or_default())).map_err(OrderedLogError::Rejected)?;
            rest = after;
        }
        number.0 += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::MemberIndex;
    use synod_types::Epoch;
    use tempfile::TempDir;
    use tokio::sync::oneshot;

    use super::super::calls::PAYLOAD_BYTES;
    use super::*;
    use crate::driver::clock::Clock;
    use crate::driver::committee::fixture::Four;
    use crate::driver::ordering;

    /// A payload length chosen so that three payloads overflow the log's write buffer (`FRAME`).
    const LONG_PAYLOAD: usize = 4_000 * PAYLOAD_BYTES;

    /// A test fixture for a leader node. It holds the log writer, and a channel that captures the writer's
    /// reports to the consensus thread.
    struct Member {
        appender: Appender,
        answers: Receiver<Input<Agreement>>,
        slot: u64,
        folder: TempDir,
    }

    impl Member {
        fn of(model: FaultModel) -> Self {
            let folder = tempfile::tempdir().unwrap();
            let disk = NodeDisk::open(&folder.path().join(FOLDER), false).unwrap();
            let (inputs, _) = ordering::queues::<Agreement>();
            let (answer, answers) = crossbeam_channel::bounded(64);
            let own = Some(MemberIndex(0));
            let calls = Arc::new(ClientRequests::new(inputs.demand, Clock::start(), own, own));
            let appender = Appender::create(disk, Salt([1; 16]), calls, model, answer).unwrap();
            Self { appender, answers, slot: 0, folder }
        }

        /// Submits a payload of this length, and decides it in the next slot.
        fn append(&mut self, length: usize) -> oneshot::Receiver<Height> {
            let response = self.appender.calls.submit(vec![7; length].into()).unwrap();
            let payload = self.appender.calls.assemble(length + 8, usize::MAX).unwrap();
            self.slot += 1;
            let position = Position { epoch: Epoch(0), slot: Slot(self.slot) };
            let body = payload.bytes().clone();
            let digest = payload.digest();
            self.appender.carry_out(LogTask::Append { position, body, digest }).unwrap();
            response
        }

        /// Returns the slots reported as executed since the last call.
        fn executed(&self) -> Vec<u64> {
            let slots = self.answers.try_iter().map(|input| match input {
                Input::Executed { position, .. } => position.slot.0,
                Input::Done(Outcome::Installed { position, .. }) => position.slot.0,
                other => panic!("{other:?}"),
            });
            slots.collect()
        }
    }

    /// When the last payload of a batch fills the write buffer, the buffer is flushed at once, so the usual
    /// flush at the end of the batch finds nothing to write. Clients must still get their responses.
    #[test]
    fn clients_get_responses_when_the_last_payload_of_a_group_fills_a_frame() {
        let mut member = Member::of(FaultModel::Crash);
        let clients: Vec<_> = (0..3).map(|_| member.append(LONG_PAYLOAD)).collect();
        assert_eq!(member.executed(), [1, 2, 3], "the third filled the frame");
        member.appender.sync_if_due().unwrap();
        for (mut client, height) in clients.into_iter().zip(1..) {
            assert_eq!(client.try_recv(), Ok(Height(height)));
        }
    }

    #[test]
    fn without_delayed_syncs_a_payload_is_executed_at_the_end_of_its_group() {
        let mut member = Member::of(FaultModel::Crash);
        member.appender = member.appender.without_delayed_syncs();
        let mut client = member.append(PAYLOAD_BYTES);
        member.appender.sync_if_due().unwrap();
        assert_eq!((client.try_recv(), member.executed()), (Ok(Height(1)), vec![1]));
    }

    /// Before a lagging node skips ahead in the log, it writes the payloads that it has already decided and
    /// responds to their clients.
    #[test]
    fn clients_get_responses_for_payloads_decided_before_a_skip() {
        let mut member = Member::of(FaultModel::Crash);
        let mut client = member.append(PAYLOAD_BYTES);
        let certificate = Four::new(1).certificate(9, BlockHash(B256::repeat_byte(9)));
        member.appender.carry_out(LogTask::Skip { certificate }).unwrap();
        assert_eq!(client.try_recv(), Ok(Height(1)));
        assert_eq!(member.executed(), [1, 9]);
        assert_eq!(member.appender.head, B256::repeat_byte(9));
    }

    /// With a crash-fault-tolerant protocol, clients get their responses before the log is synced to disk.
    /// The consensus thread is notified only after the sync.
    #[test]
    fn under_crash_faults_clients_get_responses_before_the_disk_sync() {
        let mut member = Member::of(FaultModel::Crash);
        for slot in 1..=MOST_SLOTS as u64 {
            assert_eq!(member.executed(), [0_u64; 0], "slot {slot}");
            let mut client = member.append(PAYLOAD_BYTES);
            // The test does not depend on the machine's speed: the first payload counts as new.
            member.appender.since = Instant::now() + LONG;
            member.appender.sync_if_due().unwrap();
            assert_eq!(client.try_recv(), Ok(Height(slot)));
        }
        assert_eq!(member.executed().len(), MOST_SLOTS);
        let mut late = member.append(PAYLOAD_BYTES);
        member.appender.since -= MAX_SYNC_DELAY;
        member.appender.sync_if_due().unwrap();
        assert_eq!(late.try_recv(), Ok(Height(MOST_SLOTS as u64 + 1)));
        assert_eq!(member.executed(), [MOST_SLOTS as u64 + 1], "it has waited long enough for others");
    }

    /// Under a Byzantine fault model, every batch is synced, and clients get no response before the
    /// certificate.
    #[test]
    fn under_byzantine_faults_clients_get_responses_only_after_the_certificate() {
        let mut member = Member::of(FaultModel::Byzantine);
        let mut client = member.append(PAYLOAD_BYTES);
        member.appender.sync_if_due().unwrap();
        assert_eq!(member.executed(), [1]);
        assert_eq!(client.try_recv(), Err(oneshot::error::TryRecvError::Empty));
        member.appender.calls.finalise_up_to(Height(1));
        assert_eq!(client.try_recv(), Ok(Height(1)));
    }

    /// The appended payloads are read back, and the skipped slots are counted.
    #[test]
    fn appended_payloads_and_skipped_slots_are_read_back() {
        let mut member = Member::of(FaultModel::Crash);
        member.append(PAYLOAD_BYTES);
        let certificate = Four::new(1).certificate(4, BlockHash(B256::repeat_byte(4)));
        member.appender.carry_out(LogTask::Skip { certificate }).unwrap();
        member.slot = 4;
        member.append(2 * PAYLOAD_BYTES);
        member.appender.commit().unwrap();
        let Member { appender, folder, .. } = member;
        drop(appender);
        let mut lengths = Vec::new();
        ordered_log(folder.path(), |payload| {
            lengths.push(payload.map(<[u8]>::len));
            Ok::<(), ()>(())
        })
        .unwrap();
        assert_eq!(lengths, [Some(PAYLOAD_BYTES), None, None, None, Some(2 * PAYLOAD_BYTES)]);
    }
}
