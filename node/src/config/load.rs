//! Loads the configuration from `node.toml` and from environment variables, which take precedence over the
//! file.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use synod_files::read::{self, FileError};
use synod_types::address::parse_address;

use super::priority::{MINING_PRIORITY_VARIABLE, MiningPriority};
use super::threads::{self, MAX_THREADS, THREADS_VARIABLE};
use super::{Config, Settings, Span};
use crate::getwork::Password;
use crate::logging;
use crate::rpc::tokens::DefaultTokensFile;

/// The maximum size of `node.toml`. A file with every setting and 256 peers has about 40,000 bytes.
pub(super) const FILE_LIMIT: usize = 1024 * 1024;
/// The maximum length of a parse error that is shown in full. The error quotes the offending line, which may
/// be very long in a file that is not TOML.
const LONGEST_QUOTE: usize = 2_000;
/// The keys that belong to no section. TOML assigns a key at the end of a file to the last section.
const TOP_LEVEL_KEYS: [&str; 3] = ["name", "folder", "threads"];

/// The reason why a configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read, or is not text.
    #[error(transparent)]
    File(#[from] FileError),
    /// The file is not TOML, or has unknown keys or values of the wrong type.
    #[error("{path}: {problem}")]
    Parse {
        /// The path of the configuration file.
        path: PathBuf,
        /// The error, with its line and column.
        problem: String,
    },
    /// An environment variable has an invalid value.
    #[error("{variable}={value:?}: {problem}")]
    Environment {
        /// The name of the environment variable.
        variable: &'static str,
        /// The variable's invalid value.
        value: String,
        /// An explanation of which values the variable accepts.
        problem: String,
    },
    /// A setting is invalid, or conflicts with another setting.
    #[error("node.toml: {key}: {problem}")]
    Value {
        /// The key with its section, such as `rpc.listen`.
        key: &'static str,
        /// The problem, and the values that the key accepts.
        problem: String,
    },
}

/// The reason why the value of a setting or a flag is invalid. Each message describes the accepted values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    #[error("{}", Span::HINT)]
    Span,
    #[error("write \"everything\", a time such as \"30 days\", or a number of blocks from 1")]
    Keep,
    #[error("write a whole number with a unit, such as \"512 MiB\" or \"2 GB\"")]
    Size,
    #[error("must be from 64 KiB to 1024 GiB; write it with a unit, such as \"512 MiB\"")]
    CacheSize,
    #[error("must be from 1 to {MAX_THREADS}; leave it unset to use the available cores")]
    Threads,
    #[error("must be `idle` or `normal`")]
    MiningPriority,
}

impl Config {
    /// Reads the file at `path`, applies the environment variables, and validates the result.
    ///
    /// # Errors
    /// Fails with a [`ConfigError`] that names the offending key, variable or line.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let config = Self::read(path)?;
        config.check()?;
        Ok(config)
    }

    /// Reads the configuration file and applies the environment variables, without validating the result. It
    /// is for callers that still have to apply command-line flags ([`super::Settings`]).
    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        // A value that is not UTF-8 is refused as a wrong value instead of being ignored.
        Self::read_with_env(path, |name| Some(std::env::var_os(name)?.to_string_lossy().into_owned()))
    }

    /// Reads the configuration file without validating it, and applies the environment variables that the
    /// function `variable` returns.
    pub fn read_with_env(
        path: &Path,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        Self::read_file(path, &variable)
    }

    /// Implements [`Self::read_with_env`] without generics, so that only this crate compiles the TOML decoder.
    fn read_file(path: &Path, variable: &dyn Fn(&str) -> Option<String>) -> Result<Self, ConfigError> {
        let text = read::read_text(path, FILE_LIMIT)?;
        // Text copied from a web page or a word processor may have unusual spaces.
        let text = read::toml(&text);
        let mut config: Self = toml::from_str(&text).map_err(|error| ConfigError::Parse {
            path: path.to_owned(),
            problem: describe_parse_error(&error, &text),
        })?;
        let base = path.parent().unwrap_or(Path::new("."));
        // Collecting the components turns `net/.` into `net`.
        config.folder = base.join(&config.folder).components().collect();
        config.rpc.catalogue = config.rpc.catalogue.map(|file| base.join(file));
        config.rpc.tokens_file = config.rpc.tokens_file.map(|file| base.join(file));
        config.rpc.default_tokens_file = DefaultTokensFile::in_folder(base);
        config.keys.resolve(base);
        config.apply_environment(variable)?;
        config.normalise();
        Ok(config)
    }

    /// Returns the text of the file at `path` with `rpc.tokens_file` set, preserving comments.
    ///
    /// # Errors
    /// Fails if the file defines `rpc` other than as a `[rpc]` section.
    pub fn text_with_tokens_file(path: &Path, tokens_file: &str) -> Result<String, ConfigError> {
        let text = read::read_text(path, FILE_LIMIT)?;
        let setting = format!("tokens_file = {}", toml::Value::from(tokens_file));
        let is_old_setting =
            |line: &str| line.split('=').next().is_some_and(|key| key.trim() == "tokens_file");
        let lines: Vec<&str> = text.lines().filter(|line| !is_old_setting(line)).collect();
        let text = with_setting(&lines.join("\n"), "[rpc]", &setting);
        match toml::from_str::<Self>(&read::toml(&text)) {
            Ok(config) if config.rpc.tokens_file.is_some() => Ok(text),
            _ => Err(ConfigError::Parse {
                path: path.to_owned(),
                problem: "rpc must be written as a plain [rpc] section".to_owned(),
            }),
        }
    }

    /// Serialises the configuration as the text of `node.toml`.
    pub fn to_toml(&self) -> String {
        toml::to_string_pretty(self).expect("a configuration always serializes")
    }

    /// Sets the getwork password from the value of `SYNOD_GETWORK_PASSWORD`. Spaces are kept, but trailing
    /// line breaks are removed.
    pub fn apply_password(&mut self, given: Option<String>) {
        if let Some(password) = given.filter(|password| !password.trim().is_empty()) {
            self.getwork.password = Password::new(password.trim_end_matches(['\r', '\n']));
        }
    }

    /// Returns true if the file at `path` contains the getwork password and is world-readable.
    pub fn exposes_password(path: &Path) -> bool {
        use std::os::unix::fs::MetadataExt;
        path.metadata().is_ok_and(|file| file.mode() & 0o004 != 0)
            && Self::read_with_env(path, |_| None)
                .is_ok_and(|config| !config.getwork.password.as_str().is_empty())
    }

    fn apply_environment(&mut self, given: impl Fn(&str) -> Option<String>) -> Result<(), ConfigError> {
        // Containers and shells pass an unset variable as an empty string, and leave spaces around values.
        let variable = |name: &str| {
            let value = given(name)?.trim().to_owned();
            (!value.is_empty()).then_some(value)
        };
        let parse = |name: &'static str| -> Result<Option<SocketAddr>, ConfigError> {
            let Some(value) = variable(name) else { return Ok(None) };
            let address = value.parse().map_err(|_| ConfigError::Environment {
                variable: name,
                value: value.clone(),
                problem: "must be an address and a port, such as 127.0.0.1:8545".to_owned(),
            })?;
            Ok(Some(address))
        };
        if let Some(listen) = parse("SYNOD_RPC_LISTEN")? {
            self.rpc.listen = listen;
        }
        if let Some(listen) = parse("SYNOD_P2P_LISTEN")? {
            self.p2p.listen = vec![listen];
        }
        if let Some(listen) = parse("SYNOD_WEB_LISTEN")? {
            self.web.listen = listen;
        }
        if let Some(listen) = parse("SYNOD_GETWORK_LISTEN")? {
            self.getwork.listen = listen;
        }
        self.apply_password(given("SYNOD_GETWORK_PASSWORD"));
        if let Some(level) = variable("SYNOD_LOG") {
            logging::filter(&level).map_err(|error| ConfigError::Environment {
                variable: "SYNOD_LOG",
                value: level.clone(),
                problem: error.to_string(),
            })?;
            self.log.level = level;
        }
        let refused = |name, problem: String| ConfigError::Environment {
            variable: name,
            value: variable(name).unwrap_or_default(),
            problem,
        };
        if let Some(text) = variable(MINING_PRIORITY_VARIABLE) {
            let priority = text.parse::<MiningPriority>();
            self.mining.priority =
                priority.map_err(|problem| refused(MINING_PRIORITY_VARIABLE, problem.to_string()))?;
        }
        let mine = variable("SYNOD_MINE").map(|text| text.parse()).transpose();
        let reward_to = variable("SYNOD_REWARD_TO").map(|text| parse_address(&text)).transpose();
        self.apply(Settings {
            threads: threads::parse_variable(&variable(THREADS_VARIABLE).unwrap_or_default())?,
            hosts: Vec::from_iter(variable("SYNOD_RPC_HOSTS")),
            peers: Vec::from_iter(variable("SYNOD_PEERS")),
            announce: Vec::from_iter(variable("SYNOD_P2P_ANNOUNCE")),
            mine: mine.map_err(|_| refused("SYNOD_MINE", "must be a number of threads".to_owned()))?,
            reward_to: reward_to.map_err(|error| refused("SYNOD_REWARD_TO", error.to_string()))?,
            ..Settings::default()
        });
        Ok(())
    }
}

/// Describes a parse error, with its line and column.
fn describe_parse_error(error: &toml::de::Error, text: &str) -> String {
    let mut whole = error.to_string();
    let is_misplaced = |key: &&str| error.message().starts_with(&format!("unknown field `{key}`"));
    if let Some(key) = TOP_LEVEL_KEYS.into_iter().find(is_misplaced) {
        whole.push_str(&format!(
            "set the node's `{key}` above the first [section]: move this line, or change the line that is there"
        ));
    }
    if whole.len() <= LONGEST_QUOTE {
        return replace_control_characters(whole.trim_end());
    }
    let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
    let line = before.matches('\n').count() + 1;
    let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
    let message: String = error.message().chars().take(LONGEST_QUOTE).collect();
    replace_control_characters(&format!("line {line}, column {column}: {message}"))
}

/// Replaces control characters, so that text quoted from a file cannot send escape sequences to the terminal.
fn replace_control_characters(text: &str) -> String {
    let shown = |character: char| {
        if character.is_control() && !matches!(character, '\n' | '\t') { '\u{FFFD}' } else { character }
    };
    text.chars().map(shown).collect()
}

/// Returns the TOML text with `setting` inserted below the section `header`. The section is appended if it is
/// missing.
pub(super) fn with_setting(text: &str, header: &str, setting: &str) -> String {
    let mut lines: Vec<&str> = text.lines().collect();
    match lines.iter().position(|line| line.split('#').next().is_some_and(|line| line.trim() == header)) {
        Some(section) => lines.insert(section + 1, setting),
        None => lines.extend(["", header, setting]),
    }
    lines.join("\n") + "\n"
}
