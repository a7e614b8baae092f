//! How the command proves itself to nodes, and how they prove themselves to it: tokens and certificates.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap::Args;
use synod_api::client::{Credentials, Roots, Url};
use synod_client::node::denial::exposed;
use synod_node::files;
use zeroize::Zeroizing;

use crate::failure::{Failure, Outcome};

/// The most bytes of a file of tokens, and of one of certificates. Debian's has 200 KiB of those.
const TOKENS_LIMIT: usize = 64 * 1024;
const CERTIFICATES_LIMIT: usize = 1024 * 1024;

/// The options for nodes that demand a token, or stand behind TLS. Their files are read when a node is asked, and only
/// once: they may be pipes.
#[derive(Debug, Clone, Args)]
pub(crate) struct Access {
    /// The file with the token for the node; for several nodes, a line `URL TOKEN` for each
    #[arg(long, global = true, env = "SYNOD_RPC_TOKEN_FILE", hide_env_values = true, value_name = "FILE")]
    #[arg(display_order = 100)]
    rpc_token_file: Option<OsString>,
    /// The certificates (PEM) to trust for https://, instead of the system's
    #[arg(long, global = true, env = "SYNOD_RPC_CA", value_name = "FILE", display_order = 101)]
    rpc_ca: Option<OsString>,
    #[arg(skip)]
    tokens: OnceLock<Outcome<Vec<Line>>>,
    #[arg(skip)]
    roots: OnceLock<Outcome<Roots>>,
}

/// A token, and the node that it is for; `None` for every node.
type Line = (Option<Url>, Credentials);

impl Access {
    /// Whether a file with a token was named.
    pub(crate) fn has_token_file(&self) -> bool {
        given(self.rpc_token_file.as_ref()).is_some()
    }

    /// That file.
    pub(crate) fn token_file(&self) -> Option<PathBuf> {
        given(self.rpc_token_file.as_ref())
    }

    /// The URL with its token and its authorities. A token in the URL wins over the file.
    ///
    /// # Errors
    /// When a file cannot be used, or the token would cross a network unencrypted.
    pub(crate) fn apply(&self, mut url: Url) -> Outcome<Url> {
        if let Some(path) = given(self.rpc_ca.as_ref()).filter(|_| url.is_secure()) {
            url = url.with_roots(self.roots.get_or_init(|| read_roots(&path)).clone()?);
        }
        if let Some(path) = given(self.rpc_token_file.as_ref()).filter(|_| !url.has_credentials()) {
            let lines = self.tokens.get_or_init(|| read_tokens(&path)).as_ref().map_err(Failure::clone)?;
            let own =
                lines.iter().find(|(node, _)| node.as_ref().is_some_and(|node| node.is_same_place(&url)));
            if let Some((_, token)) = own.or_else(|| lines.iter().find(|(node, _)| node.is_none())) {
                url = url.with_credentials(token.clone());
            }
        }
        if url.would_expose_credentials() { Err(exposed(&url)) } else { Ok(url) }
    }
}

impl synod_client::node::Authorize for Access {
    fn authorize(&self, url: Url) -> Outcome<Url> {
        self.apply(url)
    }
}

/// Containers and shells pass an unset variable as an empty one.
fn given(value: Option<&OsString>) -> Option<PathBuf> {
    value.filter(|value| !value.is_empty()).map(PathBuf::from)
}

fn read_roots(path: &Path) -> Outcome<Roots> {
    let failure = |message: String| {
        Failure::usage("bad_rpc_ca", message)
            .hint("--rpc-ca and SYNOD_RPC_CA name the proxy's certificate, or that of its authority, in PEM")
    };
    let text = files::read_text(path, CERTIFICATES_LIMIT).map_err(|error| failure(error.to_string()))?;
    Roots::from_pem(&text).map_err(|problem| failure(format!("{} {problem}", path.display())))
}

fn read_tokens(path: &Path) -> Outcome<Vec<Line>> {
    let failure = |message: String| {
        Failure::usage("bad_token_file", message).hint(
            "--rpc-token-file and SYNOD_RPC_TOKEN_FILE name a file with what `synod node token` printed; \
             the node's own file has only hashes",
        )
    };
    let text =
        Zeroizing::new(files::read_text(path, TOKENS_LIMIT).map_err(|error| failure(error.to_string()))?);
    let read = |(number, line): (usize, std::borrow::Cow<'_, str>)| {
        line_of(&line).ok_or_else(|| {
            failure(format!("{}: line {number} is neither TOKEN nor URL TOKEN", path.display()))
        })
    };
    let lines: Vec<Line> = files::entries(&text).map(read).collect::<Outcome<_>>()?;
    match lines.iter().filter(|(node, _)| node.is_none()).count() {
        _ if lines.is_empty() => Err(failure(format!("{} has no token", path.display()))),
        0 | 1 => Ok(lines),
        _ => Err(failure(format!("{} has several tokens without their nodes' URLs", path.display()))),
    }
}

fn line_of(line: &str) -> Option<Line> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        [token] => Some((None, Credentials::bearer(token)?)),
        [url, token] if url.contains("://") => {
            Some((Some(Url::parse(url).ok()?), Credentials::bearer(token)?))
        }
        _ => None,
    }
}
