//! The bounded queue between the threads that log and the thread that writes the log.
//!
//! Logging never blocks or fails a thread of the node. A line is dropped if it cannot be written (a closed
//! pipe, a full disk) or if the queue is full (a stalled reader). After the next successful write, the number
//! of dropped lines is logged.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded};
use tracing_subscriber::fmt::MakeWriter;

/// The maximum number of queued log lines.
const QUEUED_LINES: usize = 8192;
/// The maximum total size of the queued log lines, in bytes.
const QUEUED_BYTES: usize = 4 * 1024 * 1024;

/// A handle for queueing log lines for the writer thread.
#[derive(Debug, Clone)]
pub(super) struct Lines {
    entries: Sender<Entry>,
    counts: Arc<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    waiting_bytes: AtomicUsize,
    lost: AtomicU64,
}

#[derive(Debug)]
enum Entry {
    Line(Vec<u8>),
    /// A request to signal once all earlier lines have been written.
    Flush(Sender<()>),
}

impl Lines {
    /// Starts the writer thread, which passes one line to `target` per write.
    pub(super) fn start(target: impl Write + Send + 'static) -> io::Result<Self> {
        let (entries, queued) = bounded(QUEUED_LINES);
        let counts = Arc::<Counts>::default();
        let shared = Arc::clone(&counts);
        std::thread::Builder::new().name("log".to_owned()).spawn(move || write(&queued, &shared, target))?;
        Ok(Self { entries, counts })
    }

    /// Waits until all queued lines are written or the timeout expires.
    pub(super) fn flush(&self, time_limit: Duration) {
        let (flushed, written) = bounded(1);
        if self.entries.send_timeout(Entry::Flush(flushed), time_limit).is_ok() {
            // The process is about to end, whether this was in time or not.
            let _ = written.recv_timeout(time_limit);
        }
    }

    fn push(&self, line: &[u8]) {
        let before = self.counts.waiting_bytes.fetch_add(line.len(), Ordering::Relaxed);
        let has_room = before == 0 || before + line.len() <= QUEUED_BYTES;
        if !has_room || self.entries.try_send(Entry::Line(line.to_vec())).is_err() {
            self.counts.waiting_bytes.fetch_sub(line.len(), Ordering::Relaxed);
            self.counts.lost.fetch_add(1, Ordering::Relaxed);
        }
    }
}

fn write(queued: &Receiver<Entry>, counts: &Counts, mut target: impl Write) {
    for entry in queued {
        let line = match entry {
            Entry::Line(line) => line,
            Entry::Flush(flushed) => {
                // The caller may have stopped waiting.
                let _ = flushed.try_send(());
                continue;
            }
        };
        let written = target.write_all(&line);
        counts.waiting_bytes.fetch_sub(line.len(), Ordering::Relaxed);
        if written.is_err() {
            counts.lost.fetch_add(1, Ordering::Relaxed);
            continue;
        }
        let lost = counts.lost.swap(0, Ordering::Relaxed);
        if lost > 0 {
            tracing::warn!(
                lines = lost,
                "some log lines before this one were lost: they could not be written"
            );
        }
    }
}

/// A writer that queues each write as one log line.
#[derive(Debug)]
pub(super) struct Line<'a>(&'a Lines);

impl Write for Line<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0.push(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Self::Writer {
        Line(self)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use synod_test_features::wait::DEADLINE;
    use tracing_subscriber::fmt::Subscriber;

    use super::*;

    /// A mock disk that a test can switch between full and writable.
    #[derive(Clone, Default)]
    struct Disk(Arc<Mutex<(bool, Vec<u8>)>>);

    impl Write for Disk {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            let mut disk = self.0.lock().unwrap();
            if disk.0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            disk.1.extend_from_slice(line);
            Ok(line.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_line_that_cannot_be_written_is_lost_and_counted() {
        let disk = Disk::default();
        let lines = Lines::start(disk.clone()).unwrap();
        let log_line = |text: &str| {
            lines.push(text.as_bytes());
            lines.flush(DEADLINE);
        };
        log_line("one\n");
        disk.0.lock().unwrap().0 = true;
        log_line("two\n");
        log_line("three\n");
        assert_eq!(lines.counts.lost.load(Ordering::Relaxed), 2);
        disk.0.lock().unwrap().0 = false;
        log_line("four\n");
        assert_eq!(disk.0.lock().unwrap().1, b"one\nfour\n");
        assert_eq!(lines.counts.lost.load(Ordering::Relaxed), 0, "the log reported them");
    }

    /// Logging must not block when its output stalls, as with a terminal after Ctrl-S or a pager on its first
    /// page.
    #[test]
    fn logging_does_not_block_when_the_output_stalls() {
        struct Stuck(Receiver<()>);
        impl Write for Stuck {
            fn write(&mut self, line: &[u8]) -> io::Result<usize> {
                let _ = self.0.recv();
                Ok(line.len())
            }
            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }
        let (release, held) = bounded::<()>(0);
        let lines = Lines::start(Stuck(held)).unwrap();
        let subscriber = Subscriber::builder().with_writer(lines.clone()).finish();
        tracing::subscriber::with_default(subscriber, || {
            (0..2 * QUEUED_LINES).for_each(|number| tracing::info!(number, "said"));
        });
        let long = vec![b'x'; QUEUED_BYTES];
        (0..10).for_each(|_| lines.push(&long));
        assert!(lines.counts.lost.load(Ordering::Relaxed) >= QUEUED_LINES as u64);
        assert!(lines.counts.waiting_bytes.load(Ordering::Relaxed) <= QUEUED_BYTES);
        drop(release);
        lines.flush(DEADLINE);
        assert_eq!(lines.counts.waiting_bytes.load(Ordering::Relaxed), 0);
    }
}
