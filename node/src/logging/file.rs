//! A log file that rotates itself: `node.log`, `node.log.1`, … `node.log.4`.
//!
//! Only a regular file is rotated. A pipe, a device or a link such as `/dev/stdout` belongs to someone else, so the node only
//! appends to it.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use crate::is_mutant;

/// The size at which a log file is rotated, in bytes.
const FILE_LIMIT: u64 = 10 * 1024 * 1024;
/// How many files are kept, the current one included.
const FILES: usize = 5;

/// A log file that is rotated when it reaches its size limit.
#[derive(Debug)]
pub(super) struct RotatingFile {
    path: PathBuf,
    file: File,
    written: u64,
    is_regular: bool,
}

impl RotatingFile {
    /// Opens the log file at `path` for appending, creating it if necessary.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        let file = append_to(path)?;
        let written = file.metadata()?.len();
        let is_regular = path.symlink_metadata()?.is_file() || is_mutant("log-rotates-links");
        Ok(Self { path: path.to_owned(), file, written, is_regular })
    }

    fn rotate(&mut self) -> io::Result<()> {
        let numbered = |number: usize| {
            let mut name = self.path.as_os_str().to_owned();
            name.push(format!(".{number}"));
            PathBuf::from(name)
        };
        // The file is missing if an earlier rotation could not create the next one. Then there is nothing to
        // rename.
        if self.path.exists() {
            for number in (1..FILES - 1).rev() {
                // The older files may not exist yet.
                let _ = std::fs::rename(numbered(number), numbered(number + 1));
            }
            std::fs::rename(&self.path, numbered(1))?;
        }
        self.file = append_to(&self.path)?;
        self.written = self.file.metadata()?.len();
        Ok(())
    }
}

fn append_to(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Each call to `write` must contain one whole log line.
impl Write for RotatingFile {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if !self.is_regular {
            return self.file.write_all(line).map(|()| line.len());
        }
        if self.written > 0 && self.written + line.len() as u64 > FILE_LIMIT {
            self.rotate()?;
        }
        if let Err(error) = self.file.write_all(line) {
            // On a full disk, half of the line may have been written. The next line would then follow it
            // directly.
            let _ = self.file.set_len(self.written);
            // `write_all` repeats interrupted writes by itself.
            return Err(if error.kind() == ErrorKind::Interrupted { io::Error::other(error) } else { error });
        }
        self.written += line.len() as u64;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(folder: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(folder).unwrap();
        let mut names: Vec<String> =
            entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn a_full_log_file_is_rotated_and_the_oldest_is_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.log");
        let mut file = RotatingFile::open(&path).unwrap();
        let line = vec![b'x'; 1024 * 1024];
        for _ in 0..65 {
            file.write_all(&line).unwrap();
        }
        assert_eq!(
            names(folder.path()),
            ["node.log", "node.log.1", "node.log.2", "node.log.3", "node.log.4"]
        );
        assert!(std::fs::metadata(&path).unwrap().len() <= FILE_LIMIT);
    }

    #[test]
    fn a_link_is_never_rotated() {
        let keeps_link = || {
            let folder = tempfile::tempdir().unwrap();
            let link = folder.path().join("node.log");
            std::os::unix::fs::symlink("output", &link).unwrap();
            let mut file = RotatingFile::open(&link).unwrap();
            file.write_all(&vec![b'x'; FILE_LIMIT as usize]).unwrap();
            file.write_all(b"kept\n").unwrap();
            link.is_symlink() && std::fs::read(folder.path().join("output")).unwrap().ends_with(b"kept\n")
        };
        assert!(keeps_link());
        assert!(!synod_types::mutant::with("log-rotates-links", keeps_link));
    }

    #[test]
    fn a_failed_rotation_is_retried_at_the_next_write() {
        let folder = tempfile::tempdir().unwrap();
        let logs = folder.path().join("logs");
        let path = logs.join("node.log");
        let mut file = RotatingFile::open(&path).unwrap();
        file.write_all(&vec![b'x'; FILE_LIMIT as usize]).unwrap();
        // Somebody deletes the folder, so the next file cannot be created.
        std::fs::remove_dir_all(&logs).unwrap();
        file.write_all(b"lost\n").unwrap_err();
        std::fs::create_dir(&logs).unwrap();
        file.write_all(b"kept\n").unwrap();
        assert_eq!(names(&logs), ["node.log"]);
        assert_eq!(std::fs::read(&path).unwrap(), b"kept\n");
    }
}
