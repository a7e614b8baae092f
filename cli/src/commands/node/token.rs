//! `synod node token`: creates, replaces, revokes and lists the access tokens of a node's RPC callers.

use std::fmt;
use std::fs::{File, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::client::{HttpError, RequestTimeout, Url, encode_request, http};
use synod_api::codes;
use synod_api::token::PREFIX;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{FileError, read_text};
use synod_files::write::{Existing, replace_shared_with, write_private};
use synod_node::config::Config;
use synod_node::home;
use synod_node::rpc::tokens::{self, DefaultTokensFile, TokensFile};

use crate::client::local_address::{local_url, reachable_address};
use crate::context::Context;
use crate::output::shell_quote;
use crate::ownership::copy_owner;

/// How long the command waits for a running node to notice its first token.
const ENFORCEMENT_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(20);

/// Create or revoke an access token for the node's RPC and explorer
///
/// The token is shown only once; the node stores only its hash. Creating the first token sets rpc.tokens_file
/// in node.toml. Every change takes effect without a restart, and the first token locks out all other callers.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod node token alice --config acme/paris/node.toml --out alice.token\n  synod node token alice --withdraw\n  synod node token --list"
)]
pub(crate) struct Token {
    /// The caller's name, such as alice or prometheus
    #[arg(required_unless_present = "list", value_parser = parse_caller_name)]
    name: Option<String>,
    /// The node's configuration file
    #[arg(long, value_name = "FILE", default_value = "node.toml")]
    config: PathBuf,
    /// Write the token to this file, readable only by you, instead of printing it
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Revoke the caller's token and create a new one; --out may overwrite the old token's file
    #[arg(long)]
    replace: bool,
    /// Revoke the caller's token and close its open WebSocket connections
    #[arg(long, conflicts_with_all = ["out", "replace"])]
    withdraw: bool,
    /// List the callers that have a token
    #[arg(long, conflicts_with_all = ["name", "out", "replace", "withdraw"])]
    list: bool,
}

#[derive(Serialize)]
struct CreatedToken<'a> {
    name: &'a str,
    /// The new token, or `null` if it was written to the `--out` file.
    token: Option<&'a str>,
    out: Option<&'a Path>,
    tokens_file: &'a Path,
    /// True if the running node was not seen to require tokens after its first token.
    restart_needed: bool,
}

#[derive(Serialize)]
struct Withdrawn<'a> {
    withdrawn: &'a str,
}

#[derive(Serialize)]
struct Callers<'a> {
    callers: Vec<&'a str>,
    tokens_file: &'a Path,
}

fn parse_caller_name(text: &str) -> Result<String, &'static str> {
    if tokens::is_name(text) {
        Ok(text.to_owned())
    } else {
        Err("a name has 1 to 32 letters, digits, - _ or .")
    }
}

impl Token {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        // Lock the directory, so that concurrent commands cannot overwrite each other's changes.
        let _alone = File::open(self.config.with_file_name("."))
            .and_then(|folder| folder.lock().map(|()| folder))
            .map_err(|error| config_failure(format!("{}: {error}", self.config.display())))?;
        // No environment variable affects the tokens, so an invalid one must not stop this command.
        let config = Config::read_with_env(&self.config, |_| None)
            .map_err(|error| config_failure(error.to_string()))?;
        let found = config.rpc.find_tokens_file();
        if found.is_none() && (self.list || self.withdraw) {
            let message = format!(
                "{} has no tokens file, so the node starts without requiring tokens",
                self.config.display()
            );
            return Err(
                Failure::failed(codes::NO_TOKENS, message).hint("`synod node token NAME` creates one")
            );
        }
        let path = found.map_or_else(|| self.config.with_file_name(DefaultTokensFile::NAME), Path::to_owned);
        let mut file = match TokensFile::read(&path) {
            Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => {
                TokensFile::default()
            }
            read => read?,
        };
        match &self.name {
            None => context.output.result(&Callers { callers: file.names().collect(), tokens_file: &path }),
            Some(name) if self.withdraw => {
                if !file.names().any(|known| known == name) {
                    return Err(Failure::failed(codes::NO_SUCH_CALLER, format!("{name} has no token"))
                        .hint("`synod node token --list` shows the callers that have a token"));
                }
                file.withdraw(name);
                replace_file_keeping_owner(&path, file.text(), &config.folder)?;
                context.output.result(&Withdrawn { withdrawn: name });
            }
            Some(name) => self.create_token(name, &mut file, &path, &config, context)?,
        }
        file.warning(&path).iter().for_each(|warning| context.output.warning(warning));
        Ok(())
    }

    fn create_token(
        &self,
        name: &str,
        file: &mut TokensFile,
        path: &Path,
        config: &Config,
        context: &Context,
    ) -> Outcome<()> {
        if !self.replace && file.names().any(|known| known == name) {
            return Err(Failure::failed(codes::CALLER_EXISTS, format!("{name} has a token already"))
                .hint("add --replace to revoke that token and create a new one"));
        }
        file.withdraw(name);
        let token = file.add(name).map_err(|error| Failure::failed(codes::RANDOMNESS, error.to_string()))?;
        if file.text().len() > tokens::LIMIT {
            return Err(Failure::failed(codes::TOO_MANY_TOKENS, format!("{} is full", path.display()))
                .hint("revoke unused tokens with `synod node token NAME --withdraw`"));
        }
        let settings =
            config.rpc.tokens_file.is_none().then(|| self.config_text_with_tokens_file()).transpose()?;
        if let Some(out) = &self.out {
            self.write_token_file(&token, out, path)?;
        }
        replace_file_keeping_owner(path, file.text(), &config.folder)?;
        if let Some(settings) = &settings {
            replace_file_keeping_owner(&self.config, settings, &config.folder)?;
            context.output.note(format_args!("set rpc.tokens_file in {}", self.config.display()));
        }
        let is_running = config.folder.join("lock").exists() && home::is_locked(&config.folder);
        let restart_needed = settings.is_some() && is_running && !wait_until_token_required(config);
        let out = self.out.as_deref();
        let token = self.out.is_none().then_some(token.as_str());
        context.output.result(&CreatedToken { name, token, out, tokens_file: path, restart_needed });
        if out.is_none() {
            context.output.note(format_args!("This is the token of {name}. It is not shown again."));
        }
        if restart_needed {
            context.output.warning(format_args!(
                "the node was not seen to demand a token at {}; restart it if it still admits callers without one",
                local_url(config.rpc.listen)
            ));
        }
        Ok(())
    }

    fn write_token_file(&self, token: &str, out: &Path, tokens_file: &Path) -> Outcome<()> {
        let place = |path: &Path| Some(path.with_file_name(".").canonicalize().ok()?.join(path.file_name()?));
        if place(out).is_some_and(|out| Some(out) == place(tokens_file)) {
            return Err(Failure::usage(codes::USAGE, "--out names the node's own file of hashes")
                .hint("specify a separate file for the caller, such as alice.token"));
        }
        // Even with --replace, overwrite only a file that holds nothing but a token.
        let is_token = |text: String| text.starts_with(PREFIX) && text.lines().count() == 1;
        let is_old = self.replace && out.is_file() && read_text(out, 1024).is_ok_and(is_token);
        let existing = if is_old { Existing::Replace } else { Existing::Keep };
        write_private(out, zeroize::Zeroizing::new([token, "\n"].concat()).as_bytes(), existing)
            .map_err(|error| Failure::file(out, &error).hint("specify another file with --out"))
    }

    /// Returns the text of `node.toml` with `rpc.tokens_file` added.
    fn config_text_with_tokens_file(&self) -> Outcome<String> {
        Config::text_with_tokens_file(&self.config, DefaultTokensFile::NAME).map_err(|error| {
            Failure::usage(codes::CONFIG, format!("cannot set rpc.tokens_file: {error}")).hint(format!(
                "add tokens_file = {:?} to the section rpc, and run this again",
                DefaultTokensFile::NAME
            ))
        })
    }
}

/// Waits until the running node rejects a request without a token. Returns false on timeout.
fn wait_until_token_required(config: &Config) -> bool {
    let url = Url::at(reachable_address(config.rpc.listen), "/");
    let request = encode_request(1, "net_version", serde_json::json!([]));
    let begun = Instant::now();
    while begun.elapsed() < ENFORCEMENT_TIMEOUT {
        let response = http::post(&url, &request, RequestTimeout::of(ENFORCEMENT_TIMEOUT));
        if matches!(response, Err(HttpError::Unauthorized)) {
            return true;
        }
        std::thread::sleep(PAUSE);
    }
    false
}

fn config_failure(message: String) -> Failure {
    Failure::usage(codes::CONFIG, message).hint("specify the node's node.toml with --config FILE")
}

/// Replaces a file atomically, keeping its owner and mode. If root creates a new file, the file gets the
/// owner of the data directory `folder`, so that the node can read it after `sudo synod node token`.
fn replace_file_keeping_owner(path: &Path, text: &str, folder: &Path) -> Outcome<()> {
    let fill = |mut file: &File| {
        let old = path.metadata().ok();
        match file
            .set_permissions(old.as_ref().map_or(Permissions::from_mode(0o600), |old| old.permissions()))
        {
            // A file system without Unix modes rejects this even for a file that was just created.
            Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {}
            changed => changed?,
        }
        match old {
            Some(old) => copy_owner(file, &old)?,
            None if file.metadata()?.uid() == 0 => copy_owner(file, &folder.metadata()?)?,
            None => {}
        }
        file.write_all(text.as_bytes())
    };
    // Replace the target of a symbolic link, not the link itself.
    let target = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    replace_shared_with(&target, fill).map_err(|error| {
        Failure::file(path, &error)
            .hint("run this command as the node's user, and check that the directory is writable")
    })
}

impl fmt::Display for CreatedToken<'_> {
    /// Without `--out`, prints only the token, so that the output can be redirected into a token file.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(out) = self.out else { return formatter.write_str(self.token.unwrap_or_default()) };
        write!(
            formatter,
            "✓ wrote the token of {}; use it with --rpc-token-file {}",
            self.name,
            shell_quote(out.display())
        )
    }
}

impl fmt::Display for Withdrawn<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ withdrew the token of {}", self.withdrawn)
    }
}

impl fmt::Display for Callers<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.callers.join("\n"))
    }
}
