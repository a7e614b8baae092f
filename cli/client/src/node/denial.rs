//! The failures for a token or a certificate that is not accepted.

use synod_api::client::{TlsError, Url};

use crate::failure::{Exit, Failure};

/// The failure for a token that would cross a network unencrypted.
pub fn exposed(url: &Url) -> Failure {
    Failure::usage("token_over_http", format!("no token is sent to {url}: others could read it on the way"))
        .hint("use the https:// address of the node's proxy, or an SSH tunnel to 127.0.0.1")
}

/// The failure for HTTP 401.
pub(super) fn unauthorized(url: &Url) -> Failure {
    match url.has_credentials() {
        true => Failure::failed("unauthorized", format!("the node at {url} does not accept the token"))
            .hint("it is mistyped, withdrawn, or another node's; the node's operator makes one with `synod node token NAME`"),
        false => Failure::failed("unauthorized", format!("the node at {url} demands a token"))
            .hint("name a file with yours: --rpc-token-file FILE; the node's operator makes one with `synod node token NAME`"),
    }
}

/// The failure for a handshake that failed.
pub(super) fn insecure(url: &Url, error: &TlsError) -> Failure {
    let hint = match error {
        TlsError::UnknownAuthority => "name the proxy's certificate, or that of its authority: --rpc-ca FILE",
        TlsError::AuthorityAsServer => {
            "the proxy needs another one: add `-addext basicConstraints=CA:FALSE` to `openssl req`"
        }
        TlsError::Certificate(_) => {
            "call the proxy by a name in its certificate, or ask for a new certificate"
        }
        TlsError::Handshake(_) => "a node itself speaks only http://; https:// needs the port of its proxy",
    };
    Failure::new(Exit::Unreachable, "tls", format!("no secure connection to {url}: {error}")).hint(hint)
}
