//! Builds the failures for rejected access tokens and TLS certificates.

use synod_api::client::{TlsError, Url};
use synod_api::codes;

use crate::failure::{Exit, Failure};

/// Returns the failure for an access token that would be sent over a network unencrypted.
pub fn unencrypted_token_failure(url: &Url) -> Failure {
    Failure::usage(
        codes::TOKEN_OVER_HTTP,
        format!("no token is sent to {url}: others could read it on the way"),
    )
    .hint("use the https:// address of the node's proxy, or an SSH tunnel to 127.0.0.1")
}

/// Returns the failure for an HTTP 401 response.
pub(super) fn unauthorized_failure(url: &Url) -> Failure {
    if url.has_credentials() {
        Failure::failed(codes::UNAUTHORIZED, format!("the node at {url} does not accept the token")).hint(
            "the token is mistyped, revoked, or for another node; the node's operator creates one \
                 with `synod node token NAME`",
        )
    } else {
        Failure::failed(codes::UNAUTHORIZED, format!("the node at {url} demands a token")).hint(
            format!(
                "get a token from this node's operator, who creates one with `synod node token NAME`. Write the line `{url} \
                 TOKEN` to a file, and pass that file with --rpc-token-file FILE"
            ),
        )
    }
}

/// Returns the failure for a failed TLS handshake.
pub(super) fn tls_failure(url: &Url, error: &TlsError) -> Failure {
    let hint = match error {
        TlsError::UnknownAuthority => {
            "pass the certificate of the proxy or of its authority with --rpc-ca FILE"
        }
        TlsError::AuthorityAsServer => {
            "the proxy needs a server certificate: add `-addext basicConstraints=CA:FALSE` to \
             `openssl req`"
        }
        TlsError::Certificate(_) => {
            "use a host name that the proxy's certificate lists, or ask for a new certificate"
        }
        TlsError::Handshake(_) => "a node itself speaks only http://; https:// needs the port of its proxy",
    };
    Failure::new(Exit::Unreachable, codes::TLS, format!("no secure connection to {url}: {error}")).hint(hint)
}
