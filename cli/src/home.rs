//! Where the command keeps its files: `$SYNOD_HOME`, else `~/.synod`.

use std::path::{Path, PathBuf};

use crate::failure::{Failure, Outcome};

/// The home folder.
#[derive(Debug, Clone)]
pub(crate) struct Home(PathBuf);

impl Home {
    /// Finds the home folder; it need not exist.
    ///
    /// # Errors
    /// When neither `SYNOD_HOME` nor `HOME` is set.
    pub(crate) fn locate() -> Outcome<Self> {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let folder = set("SYNOD_HOME")
            .map(PathBuf::from)
            .or_else(|| set("HOME").map(|home| PathBuf::from(home).join(".synod")));
        let missing = || {
            Failure::failed("no_home", "neither SYNOD_HOME nor HOME is set, so there is no place for keys")
                .hint("set SYNOD_HOME to a folder of your own")
        };
        folder.map(Self).ok_or_else(missing)
    }

    /// A home for a test.
    #[cfg(test)]
    pub(crate) fn at(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    /// The folder for keys, labels, the pinned network and signed transactions.
    pub(crate) fn wallet(&self) -> PathBuf {
        self.0.join("wallet")
    }

    /// The folder for contracts that have a name.
    pub(crate) fn contracts(&self) -> PathBuf {
        self.0.join("contracts")
    }

    /// The folder for the local test network.
    pub(crate) fn testnet(&self) -> PathBuf {
        self.0.join("testnet")
    }
}

/// Makes a folder that only its owner can enter. It survives a power cut, and so do the folders made above it.
///
/// # Errors
/// When it cannot be made.
pub(crate) fn private_folder(path: &Path) -> Outcome<()> {
    let missing: Vec<&Path> = path.ancestors().take_while(|folder| !folder.exists()).collect();
    let mut builder = std::fs::DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(path).map_err(|error| Failure::file(path, &error))?;
    for made in missing.into_iter().filter(|made| made.exists()) {
        let synced = std::fs::File::open(made.join("..")).and_then(|parent| parent.sync_all());
        synced.map_err(|error| Failure::file(made, &error))?;
    }
    Ok(())
}
