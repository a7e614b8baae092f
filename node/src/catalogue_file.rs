//! The file with the catalogue of ABIs that a node serves. The node only reads it, and notices when it changes.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use synod_api::catalogue::{self, Catalogue};

/// A catalogue that follows its file.
pub(crate) struct CatalogueFile {
    path: Option<PathBuf>,
    loaded: Mutex<LoadedCatalogue>,
}

#[derive(Default)]
struct LoadedCatalogue {
    /// The file's modification time and size when it was last read, or `None` if it did not exist.
    version: Option<(SystemTime, u64)>,
    catalogue: Arc<Catalogue>,
}

impl CatalogueFile {
    /// Follows the `configured` file. Without one, a node of `synod testnet` follows the catalogue of the home
    /// directory that contains its data directory, and any other node has an empty catalogue.
    pub(crate) fn new(configured: Option<PathBuf>, data_directory: &Path, is_testnet: bool) -> Self {
        let path = match configured {
            None if is_testnet => home_catalogue(data_directory),
            configured => configured,
        };
        Self { path, loaded: Mutex::default() }
    }

    /// Returns the file's current content. An invalid file leaves the previous content in use.
    pub(crate) fn current(&self) -> Arc<Catalogue> {
        let Some(path) = &self.path else { return Arc::default() };
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let version = path.metadata().and_then(|file| Ok((file.modified()?, file.len()))).ok();
        if version.is_none() {
            *loaded = LoadedCatalogue::default();
        } else if version != loaded.version {
            loaded.version = version;
            match read(path) {
                Ok(catalogue) => loaded.catalogue = Arc::new(catalogue),
                Err(problem) => tracing::warn!("{problem}"),
            }
        }
        Arc::clone(&loaded.catalogue)
    }
}

/// Reads a catalogue, or returns a warning for the operator.
pub(crate) fn read(path: &Path) -> Result<Catalogue, String> {
    let text =
        synod_files::read::read_text(path, catalogue::MAX_FILE_BYTES).map_err(|error| error.to_string());
    let parse =
        |text: String| Catalogue::from_json(&text).map_err(|error| format!("{}: {error}", path.display()));
    text.and_then(parse).map_err(|problem| {
        format!("rpc.catalogue is not loaded: {problem}; `synod contract import FOLDER --out FILE` writes a catalogue")
    })
}

fn home_catalogue(data_directory: &Path) -> Option<PathBuf> {
    let data_directory = std::path::absolute(data_directory).ok()?;
    let network = data_directory.parent().filter(|network| network.ends_with("testnet"))?;
    Some(network.with_file_name(catalogue::FILE))
}
