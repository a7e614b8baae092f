//! Authentication between the CLI and nodes: the CLI's RPC tokens, and the TLS certificates that it trusts.
//!
//! A token goes only to the node to which the user has assigned it, because that node's operator could use the token
//! anywhere else. A line `URL TOKEN` names its node. A *lone* token, which has no URL, belongs to:
//!
//! 1. the node in `--rpc`, if the token file is named on the command line too;
//! 2. otherwise, the node in `SYNOD_RPC`;
//! 3. otherwise, the user's own nodes on this machine, as long as the CLI finds them without `--rpc`.
//!
//! If such a list has several nodes, the token's node is unknown, and the token is sent to none.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Args;
use synod_api::client::{Credentials, Roots, Url};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_client::node::denial::unencrypted_token_failure;
use synod_files::read;
use zeroize::Zeroizing;

/// The maximum size of an RPC token file, in bytes.
const TOKENS_LIMIT: usize = 64 * 1024;
// For comparison, Debian's bundle of CA certificates has 200 KiB.
const CERTIFICATES_LIMIT: usize = 1024 * 1024;

/// The command-line options for nodes that require an access token or use TLS. The token file and the
/// certificate file are each read only once, on first use, because they may be pipes.
#[derive(Debug, Clone, Args)]
pub(crate) struct Access {
    /// File with the node's RPC token; for several nodes, one `URL TOKEN` line per node
    #[arg(long, global = true, env = "SYNOD_RPC_TOKEN_FILE", hide_env_values = true, value_name = "FILE")]
    #[arg(display_order = 100)]
    rpc_token_file: Option<OsString>,
    /// PEM file with the certificates to trust for https://, instead of the system's certificates
    #[arg(long, global = true, env = "SYNOD_RPC_CA", value_name = "FILE", display_order = 101)]
    rpc_ca: Option<OsString>,
    /// The nodes that the user has named together with the token file.
    #[arg(skip)]
    named_nodes: Vec<Url>,
    /// The nodes in `--rpc` or `SYNOD_RPC`, which need not be the user's own.
    #[arg(skip)]
    selected_nodes: Vec<Url>,
    #[arg(skip)]
    tokens: OnceLock<Outcome<Vec<TokenLine>>>,
    #[arg(skip)]
    roots: OnceLock<Outcome<Roots>>,
}

/// A line of the token file: the node's URL and its token. A lone token has no URL.
type TokenLine = (Option<Url>, Credentials);

impl Access {
    /// Notes the nodes in `--rpc` or `SYNOD_RPC`, which decide where a lone token may go. `has_token_flag` is true if
    /// the command line names the token file.
    pub(crate) fn with_named_nodes(mut self, rpc: &[String], has_token_flag: bool) -> Self {
        self.selected_nodes = distinct_urls(rpc.iter().map(String::as_str));
        let is_mutant = cfg!(test) && synod_types::mutant::active("exported-token-follows-rpc");
        // An exported token was not meant for whichever node a later command selects with `--rpc`.
        self.named_nodes = if has_token_flag || is_mutant {
            self.selected_nodes.clone()
        } else {
            distinct_urls(std::env::var("SYNOD_RPC").unwrap_or_default().split(','))
        };
        self
    }

    /// Returns true if the user specified a token file.
    pub(crate) fn has_token_file(&self) -> bool {
        non_empty_path(self.rpc_token_file.as_ref()).is_some()
    }

    /// Returns the path of the token file, if the user specified one.
    pub(crate) fn token_file(&self) -> Option<PathBuf> {
        non_empty_path(self.rpc_token_file.as_ref())
    }

    /// Adds the token and the trusted certificates to `url`, which is a node of `--rpc` or one of the user's own
    /// nodes. A token in the URL takes precedence over the token file.
    ///
    /// # Errors
    /// Fails if [`Self::token_for`] fails, if the certificates are unreadable or invalid, or if the token would cross a
    /// network unencrypted.
    pub(crate) fn apply(&self, url: Url) -> Outcome<Url> {
        self.apply_with(url, true)
    }

    /// Like [`Self::apply`], but for an address among a command's arguments, which may be another organisation's.
    pub(crate) fn apply_to_argument(&self, url: Url) -> Outcome<Url> {
        self.apply_with(url, false)
    }

    fn apply_with(&self, mut url: Url, is_default_node: bool) -> Outcome<Url> {
        if let Some(path) = non_empty_path(self.rpc_ca.as_ref())
            && url.is_secure()
        {
            url = url.with_roots(self.roots.get_or_init(|| read_roots(&path)).clone()?);
        }
        if !url.has_credentials()
            && let Some(token) = self.find_token(|node| node.is_same_node(&url), is_default_node)?
        {
            url = url.with_credentials(token);
        }
        if url.would_expose_credentials() { Err(unencrypted_token_failure(&url)) } else { Ok(url) }
    }

    /// Returns the token file's token for the user's own node, whose URLs `is_node` accepts.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid, or if its lone token may belong to this node or to another.
    pub(crate) fn token_for(&self, is_node: impl Fn(&Url) -> bool) -> Outcome<Option<Credentials>> {
        self.find_token(is_node, true)
    }

    /// Returns a node's token. `is_default_node` says whether the node gets a lone token if the user has named no node.
    fn find_token(
        &self,
        is_node: impl Fn(&Url) -> bool,
        is_default_node: bool,
    ) -> Outcome<Option<Credentials>> {
        let Some(path) = self.token_file() else { return Ok(None) };
        let lines = self.tokens.get_or_init(|| read_tokens(&path)).as_ref().map_err(Failure::clone)?;
        if let Some((_, own)) = lines.iter().find(|(node, _)| node.as_ref().is_some_and(&is_node)) {
            return Ok(Some(own.clone()));
        }
        let Some((_, lone)) = lines.iter().find(|(node, _)| node.is_none()) else { return Ok(None) };
        match &self.named_nodes[..] {
            [] if self.selected_nodes.iter().any(&is_node) => Ok(None),
            [] => Ok(is_default_node.then(|| lone.clone())),
            [only] => Ok(is_node(only).then(|| lone.clone())),
            several if several.iter().any(&is_node) => Err(unassigned_token_failure(&path)),
            _ => Ok(None),
        }
    }
}

/// Parses a list of addresses, and omits the repeated ones. The command reports the invalid ones when it uses them.
fn distinct_urls<'a>(addresses: impl Iterator<Item = &'a str>) -> Vec<Url> {
    let mut urls: Vec<Url> = addresses.filter_map(|address| Url::parse(address).ok()).collect();
    urls.sort_by_key(Url::to_string);
    urls.dedup_by_key(|url| url.to_string());
    urls
}

fn unassigned_token_failure(path: &Path) -> Failure {
    let message = format!(
        "the token in {} was not sent: it has no URL, and --rpc or SYNOD_RPC lists several nodes, which must not see \
         each other's tokens",
        path.display()
    );
    Failure::usage(codes::BAD_TOKEN_FILE, message)
        .hint("write the token's line as `URL TOKEN`, with the URL of its node; repeat the line for each node that shares it")
}

impl synod_client::node::Authorize for Access {
    fn authorize(&self, url: Url) -> Outcome<Url> {
        self.apply(url)
    }
}

/// Returns an option's value as a path, or `None` if it is empty. Containers and shells often pass an unset
/// variable as an empty string.
fn non_empty_path(value: Option<&OsString>) -> Option<PathBuf> {
    value.filter(|value| !value.is_empty()).map(PathBuf::from)
}

fn read_roots(path: &Path) -> Outcome<Roots> {
    let failure = |message: String| {
        Failure::usage(codes::BAD_RPC_CA, message).hint(
            "set --rpc-ca or SYNOD_RPC_CA to a PEM file with the proxy's certificate or its CA's \
                 certificate",
        )
    };
    let text = read::read_text(path, CERTIFICATES_LIMIT).map_err(|error| failure(error.to_string()))?;
    Roots::from_pem(&text).map_err(|problem| failure(format!("{} {problem}", path.display())))
}

fn read_tokens(path: &Path) -> Outcome<Vec<TokenLine>> {
    let failure = |message: String| {
        Failure::usage(codes::BAD_TOKEN_FILE, message).hint(
            "set --rpc-token-file or SYNOD_RPC_TOKEN_FILE to a file with the token that `synod node \
             token` printed; the node's own file has only hashes",
        )
    };
    let text =
        Zeroizing::new(read::read_text(path, TOKENS_LIMIT).map_err(|error| failure(error.to_string()))?);
    let read = |(number, line): (usize, std::borrow::Cow<'_, str>)| {
        parse_token_line(&line).ok_or_else(|| {
            failure(format!("{}: line {number} is neither TOKEN nor URL TOKEN", path.display()))
        })
    };
    let lines: Vec<TokenLine> = read::entries(&text).map(read).collect::<Outcome<_>>()?;
    match lines.iter().filter(|(node, _)| node.is_none()).count() {
        _ if lines.is_empty() => Err(failure(format!("{} has no token", path.display()))),
        0 | 1 => Ok(lines),
        _ => Err(failure(format!("{} has several tokens without their nodes' URLs", path.display()))),
    }
}

fn parse_token_line(line: &str) -> Option<TokenLine> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        [token] => Some((None, Credentials::bearer(token)?)),
        [url, token] if url.contains("://") => {
            Some((Some(Url::parse(url).ok()?), Credentials::bearer(token)?))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_in_rpc_gets_a_lone_token_only_if_the_command_line_names_the_file() {
        const NODE: &str = "https://other.example";
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "synod_token_example").unwrap();
        let gets_token = |has_token_flag| {
            let access = Access {
                rpc_token_file: Some(file.path().into()),
                rpc_ca: None,
                named_nodes: Vec::new(),
                selected_nodes: Vec::new(),
                tokens: OnceLock::new(),
                roots: OnceLock::new(),
            };
            let access = access.with_named_nodes(&[NODE.to_owned()], has_token_flag);
            access.apply(Url::parse(NODE).unwrap()).unwrap().has_credentials()
        };
        assert!(gets_token(true));
        assert!(!gets_token(false));
        assert!(synod_types::mutant::with("exported-token-follows-rpc", || gets_token(false)));
    }
}
