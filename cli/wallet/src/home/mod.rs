//! Where the command keeps its files: `$SYNOD_HOME`, else `~/.synod`.

pub mod locks;
pub mod network;

use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};

use crate::text::shell_word;

/// The home folder.
#[derive(Debug, Clone)]
pub struct Home(PathBuf);

impl Home {
    /// Finds the home folder; it need not exist.
    ///
    /// # Errors
    /// When neither `SYNOD_HOME` nor `HOME` is set.
    pub fn locate() -> Outcome<Self> {
        let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let in_home = |rest: &Path| set("HOME").map(|home| Path::new(&home).join(rest));
        let Some(named) = set("SYNOD_HOME").map(PathBuf::from) else {
            return in_home(Path::new(".synod")).map(Self).ok_or_else(|| {
                Failure::failed(
                    "no_home",
                    "neither SYNOD_HOME nor HOME is set, so there is no place for keys",
                )
                .hint("set SYNOD_HOME to a folder of your own")
            });
        };
        // No shell expands a ~ in quotes, or in a file of variables.
        let named = Self(named);
        if !named.has_tilde()
            || [named.wallet(), named.contracts(), named.testnet()].iter().any(|part| part.exists())
        {
            return Ok(named);
        }
        named.0.strip_prefix("~").ok().and_then(in_home).map(Self).ok_or_else(|| {
            Failure::failed("no_home", "the ~ in SYNOD_HOME cannot be expanded")
                .hint("set SYNOD_HOME to the folder's whole path")
        })
    }

    fn has_tilde(&self) -> bool {
        self.0.as_os_str().as_encoded_bytes().starts_with(b"~")
    }

    /// The warning for a home that an earlier release made in a folder named `~`.
    pub fn warning() -> Option<String> {
        let folder = std::path::absolute(Self::locate().ok().filter(Self::has_tilde)?.0).ok()?;
        Some(format!(
            "the ~ in SYNOD_HOME is not expanded, because {} holds a home already; it is found from this folder only, so \
             move it, or set SYNOD_HOME to that whole path",
            shell_word(folder.display().to_string())
        ))
    }

    /// The home in `folder`.
    pub fn at(folder: &Path) -> Self {
        Self(folder.to_owned())
    }

    /// The folder for keys, labels, the pinned network and signed transactions.
    pub fn wallet(&self) -> PathBuf {
        self.0.join("wallet")
    }

    /// The folder for contracts that have a name.
    pub fn contracts(&self) -> PathBuf {
        self.0.join("contracts")
    }

    /// The folder for the nodes that `synod join` makes.
    pub fn networks(&self) -> PathBuf {
        self.0.join("networks")
    }

    /// The folder for the local test network.
    pub fn testnet(&self) -> PathBuf {
        self.0.join("testnet")
    }
}

/// Makes a folder that only its owner can enter. It survives a power cut, and so do the folders made above it.
///
/// # Errors
/// When it cannot be made.
pub fn private_folder(path: &Path) -> Outcome<()> {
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

/// The paths in a directory; none if the directory does not exist.
pub(crate) fn directory_entries(directory: &Path) -> Outcome<Vec<PathBuf>> {
    let paths = match std::fs::read_dir(directory) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries.and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect()),
    };
    paths.map_err(|error| Failure::file(directory, &error))
}
