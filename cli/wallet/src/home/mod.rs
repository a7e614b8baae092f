//! Locates the home directory, in which the CLI keeps its files: `$SYNOD_HOME`, or `~/.synod` by default.

pub mod locks;
pub mod network;

use std::path::{Path, PathBuf};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::listing;

use crate::text::shell_quote;

/// The CLI's home directory, which holds the wallet and the local test network.
#[derive(Debug, Clone)]
pub struct Home(PathBuf);

impl Home {
    /// Determines the home directory from the environment. The directory need not exist yet.
    ///
    /// # Errors
    /// Fails if neither `SYNOD_HOME` nor `HOME` is set.
    pub fn locate() -> Outcome<Self> {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let in_home = |rest: &Path| set("HOME").map(|home| Path::new(&home).join(rest));
        let Some(named) = set("SYNOD_HOME").map(PathBuf::from) else {
            return in_home(Path::new(".synod")).map(Self).ok_or_else(|| {
                Failure::failed(
                    codes::NO_HOME,
                    "neither SYNOD_HOME nor HOME is set, so there is nowhere to store keys",
                )
                .hint("set SYNOD_HOME to a directory that you own")
            });
        };
        // Expand `~` here, because shells do not expand it inside quotes or in environment files.
        let named = Self(named);
        if !named.has_tilde()
            || [named.wallet(), named.contracts(), named.testnet()].iter().any(|part| part.exists())
        {
            return Ok(named);
        }
        named.0.strip_prefix("~").ok().and_then(in_home).map(Self).ok_or_else(|| {
            Failure::failed(codes::NO_HOME, "the ~ in SYNOD_HOME cannot be expanded")
                .hint("set SYNOD_HOME to an absolute path")
        })
    }

    fn has_tilde(&self) -> bool {
        self.0.as_os_str().as_encoded_bytes().starts_with(b"~")
    }

    /// Returns a warning if `SYNOD_HOME` refers to an existing directory that is literally named `~`. Older
    /// releases created such directories, because they did not expand the tilde.
    pub fn tilde_directory_warning() -> Option<String> {
        let folder = std::path::absolute(Self::locate().ok().filter(Self::has_tilde)?.0).ok()?;
        Some(format!(
            "the ~ in SYNOD_HOME is not expanded, because {} is already a home directory; it can be \
             found only from the current directory, so move it, or set SYNOD_HOME to that absolute \
             path",
            shell_quote(folder.display().to_string())
        ))
    }

    /// Uses `folder` as the home directory.
    pub fn at(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    /// Returns the wallet directory, which holds keys, labels, the pinned network and signed transactions.
    pub fn wallet(&self) -> PathBuf {
        self.0.join("wallet")
    }

    /// Returns the directory that holds the address books of contracts.
    pub fn contracts(&self) -> PathBuf {
        self.0.join("contracts")
    }

    /// Returns the file with the catalogue of ABIs, which all networks share.
    pub fn catalogue(&self) -> PathBuf {
        self.0.join(synod_api::catalogue::FILE)
    }

    /// Returns the parent of the data directories that `synod join` creates.
    pub fn networks(&self) -> PathBuf {
        self.0.join("networks")
    }

    /// Returns the directory of the local test network.
    pub fn testnet(&self) -> PathBuf {
        self.0.join("testnet")
    }
}

/// Creates a directory and any missing parents with owner-only permissions, and syncs them to disk.
///
/// # Errors
/// Fails if a directory cannot be created or synced.
pub fn create_private_directory(path: &Path) -> Outcome<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    let mut builder = std::fs::DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(path).map_err(|error| Failure::file(path, &error))?;
    for made in missing.into_iter().filter(|made| made.exists()) {
        let synced = synod_files::write::sync_folder(&made.join(".."));
        synced.map_err(|error| Failure::file(made, &error))?;
    }
    Ok(())
}

/// Returns the paths of a directory's entries, or an empty list if the directory does not exist.
pub(crate) fn directory_entries(directory: &Path) -> Outcome<Vec<PathBuf>> {
    let paths = match listing::read_dir(directory) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries.and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect()),
    };
    paths.map_err(|error| Failure::file(directory, &error))
}
