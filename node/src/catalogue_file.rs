//! The file with the catalogue of ABIs that a node serves. The node only reads it, and notices when it changes.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_api::catalogue::{self, Catalogue, CatalogueError, CatalogueStatus};
use synod_files::read::FileError;
use synod_files::version::FileVersion;

/// A catalogue that follows its file.
pub(crate) struct CatalogueFile {
    path: Option<PathBuf>,
    /// True if the operator named the file, so that its absence is a problem.
    is_configured: bool,
    loaded: Mutex<LoadedCatalogue>,
}

#[derive(Default)]
struct LoadedCatalogue {
    /// The version of the file whose content was last read, whether or not that content was valid.
    version: Option<FileVersion>,
    catalogue: Arc<Catalogue>,
    problem: Option<LoadProblem>,
    loader: Option<Loader>,
}

/// A thread that reads the file on request. The allocator keeps freed memory for the thread that allocated it, so
/// loading on the RPC's threads would cost a catalogue's memory for each of them.
struct Loader {
    requests: SyncSender<()>,
    results: Receiver<Result<Catalogue, LoadProblem>>,
}

/// The reason why a catalogue's file is not loaded.
#[derive(Debug, PartialEq)]
pub(crate) struct LoadProblem {
    /// The message for the operator's log.
    pub(crate) warning: String,
    /// The reason for RPC clients, who must learn neither the path nor the content of the file (RPC-6).
    summary: String,
    /// The kind of I/O error, if the content could not be read.
    io_error: Option<ErrorKind>,
}

impl CatalogueFile {
    /// Follows the `configured` file. Without one, a node of `synod testnet` follows the catalogue of the home
    /// directory that contains its data directory, and any other node has an empty catalogue.
    pub(crate) fn new(configured: Option<PathBuf>, data_directory: &Path, is_testnet: bool) -> Self {
        let is_configured = configured.is_some();
        let path = match configured {
            None if is_testnet => home_catalogue(data_directory),
            configured => configured,
        };
        Self { path, is_configured, loaded: Mutex::default() }
    }

    /// Returns the file's current content. An invalid or unreadable file leaves the previous content in use.
    pub(crate) fn current(&self) -> Arc<Catalogue> {
        Arc::clone(&self.refreshed().catalogue)
    }

    /// Returns what the catalogue holds, and why its file is not loaded.
    pub(crate) fn status(&self) -> CatalogueStatus {
        let loaded = self.refreshed();
        CatalogueStatus {
            contracts: loaded.catalogue.contracts().len(),
            interfaces: loaded.catalogue.interfaces().len(),
            problem: loaded.problem.as_ref().map(|problem| problem.summary.clone()),
        }
    }

    fn refreshed(&self) -> MutexGuard<'_, LoadedCatalogue> {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(path) = &self.path else { return loaded };
        let version = FileVersion::of(path);
        if version.is_some() && version == loaded.version {
            return loaded;
        }
        if version.is_some() && loaded.loader.is_none() {
            loaded.loader = Loader::start(path.clone());
        }
        match loaded.loader.as_ref().and_then(Loader::load).unwrap_or_else(|| read(path)) {
            Ok(catalogue) => loaded.replace(catalogue, version),
            Err(problem) if problem.is_missing() && !self.is_configured => {
                loaded.replace(Catalogue::default(), None);
            }
            Err(problem) => loaded.record_problem(problem, version),
        }
        loaded
    }
}

impl Loader {
    /// Starts the thread, which ends when the loader is dropped.
    fn start(path: PathBuf) -> Option<Self> {
        let (requests, incoming) = sync_channel(1);
        let (outgoing, results) = sync_channel(1);
        let serve = move || {
            for () in incoming {
                // The first lookup builds the index of selectors.
                let result = read(&path).inspect(|catalogue| drop(catalogue.declarations(&[0; 4])));
                if outgoing.send(result).is_err() {
                    return;
                }
            }
        };
        std::thread::Builder::new().name("catalogue".to_owned()).spawn(serve).ok()?;
        Some(Self { requests, results })
    }

    fn load(&self) -> Option<Result<Catalogue, LoadProblem>> {
        self.requests.send(()).ok()?;
        self.results.recv().ok()
    }
}

impl LoadedCatalogue {
    fn replace(&mut self, catalogue: Catalogue, version: Option<FileVersion>) {
        self.version = version;
        self.catalogue = Arc::new(catalogue);
        self.problem = None;
    }

    fn record_problem(&mut self, problem: LoadProblem, version: Option<FileVersion>) {
        if self.problem.as_ref() != Some(&problem) {
            tracing::warn!("{}", problem.warning);
        }
        if problem.is_missing() {
            self.catalogue = Arc::default();
        }
        // An I/O error can pass while the file stays as it is, so the next request tries again.
        self.version = if problem.io_error.is_some() { None } else { version };
        self.problem = Some(problem);
    }
}

impl LoadProblem {
    fn new(details: &str, summary: String, io_error: Option<ErrorKind>) -> Self {
        let warning = format!(
            "rpc.catalogue is not loaded: {details}; `synod contract import FOLDER --out FILE` writes a catalogue"
        );
        Self { warning, summary, io_error }
    }

    fn of_file(error: &FileError) -> Self {
        let (summary, io_error) = match error {
            FileError::Read { source, .. } => {
                (format!("the file cannot be read: {source}"), Some(source.kind()))
            }
            FileError::TooLarge { .. } => (CatalogueError::TooLarge.to_string(), None),
            FileError::Encoding { .. } | FileError::Content { .. } => {
                ("the file is not text".to_owned(), None)
            }
        };
        Self::new(&error.to_string(), summary, io_error)
    }

    fn of_content(path: &Path, error: &CatalogueError) -> Self {
        let summary = match error {
            CatalogueError::Malformed(_) => "the file is not a valid catalogue of ABIs".to_owned(),
            CatalogueError::Version(_) | CatalogueError::TooLarge => error.to_string(),
        };
        Self::new(&format!("{}: {:.300}", path.display(), error.to_string()), summary, None)
    }

    fn is_missing(&self) -> bool {
        self.io_error == Some(ErrorKind::NotFound)
    }
}

/// Reads a catalogue. An empty file is an empty catalogue.
pub(crate) fn read(path: &Path) -> Result<Catalogue, LoadProblem> {
    let text = synod_files::read::read_text(path, catalogue::MAX_FILE_BYTES)
        .map_err(|error| LoadProblem::of_file(&error))?;
    if text.is_empty() {
        return Ok(Catalogue::default());
    }
    Catalogue::from_json(&text).map_err(|error| LoadProblem::of_content(path, &error))
}

fn home_catalogue(data_directory: &Path) -> Option<PathBuf> {
    let data_directory = std::path::absolute(data_directory).ok()?;
    let network = data_directory.parent().filter(|network| network.ends_with("testnet"))?;
    Some(network.with_file_name(catalogue::FILE))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE_INTERFACE: &str = r#"{"version":1,"contracts":[],"interfaces":[{"name":"IShop","abi":[]}]}"#;

    #[test]
    fn a_problem_is_reported_without_secrets_until_the_file_loads() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("team.json");
        let file = CatalogueFile::new(Some(path.clone()), folder.path(), false);
        assert!(file.status().problem.unwrap().contains("No such file"));

        std::fs::write(&path, ONE_INTERFACE).unwrap();
        assert_eq!(file.status(), CatalogueStatus { contracts: 0, interfaces: 1, problem: None });

        std::fs::write(&path, r#""a secret""#).unwrap();
        let status = file.status();
        assert_eq!(status.problem.unwrap(), "the file is not a valid catalogue of ABIs");
        assert_eq!(status.interfaces, 1, "the previous content stays in use");
    }

    #[test]
    fn a_file_that_could_not_be_read_is_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        // Even root cannot read a directory as a file.
        let file = CatalogueFile::new(Some(folder.path().to_owned()), folder.path(), false);
        assert!(file.status().problem.unwrap().contains("cannot be read"));
        assert_eq!(file.refreshed().version, None);
    }
}
