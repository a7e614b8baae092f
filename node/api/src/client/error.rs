//! The reasons why an HTTP request fails, and what each of them means for a request that must not be lost or repeated.

use std::io::{self, ErrorKind};

use http::header::LOCATION;
use http::{Response, StatusCode};

use super::TlsError;

/// The reason why an HTTP request failed.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The connection could not be opened, so nothing was sent.
    #[error("{0}")]
    Connect(io::Error),
    /// The URL's token would cross a network unencrypted, so nothing was sent.
    #[error("no token is sent over plain HTTP beyond loopback")]
    Exposed,
    /// The environment variable with this name holds a SOCKS proxy or an invalid value, so nothing was sent.
    #[error("{0} does not name an HTTP proxy")]
    UnusableProxy(&'static str),
    /// The TLS handshake failed, so nothing was sent.
    #[error("no secure connection: {0}")]
    Tls(#[from] TlsError),
    /// The server rejected the request because the access token is missing or invalid.
    #[error("it demands a valid token (HTTP 401)")]
    Unauthorized,
    /// A proxy got no response from the node. The request may have been delivered.
    #[error("its proxy cannot reach it (HTTP {0})")]
    Gateway(String),
    /// A proxy limits the rate of requests, or is out of service. The request may have been delivered.
    #[error("HTTP {0}")]
    Unavailable(StatusCode),
    /// The server or a proxy forbids the request, or has failed. The request may have been delivered.
    #[error("HTTP {} {reason}", status.as_str())]
    Status {
        /// The response's status.
        status: StatusCode,
        /// The server's explanation, or else the status's name.
        reason: String,
    },
    /// The server names another address. The request may have been delivered.
    #[error("HTTP {status}, to {to}")]
    Redirect {
        /// The response's status.
        status: StatusCode,
        /// The address that the server names.
        to: String,
    },
    /// A proxy rejected the request as too large, so the node did not receive it.
    #[error("HTTP 413: the request is too large")]
    TooLarge,
    /// The connection broke; the request may have been sent.
    #[error("the connection broke: {0}")]
    Broken(io::Error),
    /// No response arrived before the timeout.
    #[error("no answer within {} s", .0.as_secs())]
    Timeout(std::time::Duration),
    /// The caller cancelled the request.
    #[error("interrupted")]
    Interrupted,
    /// The response is not valid HTTP, or does not come from a Synod node.
    #[error("the answer is not from a Synod node: {0}")]
    Answer(String),
}

impl HttpError {
    /// Converts an error of ureq. `may_be_sent` is true once the request's body has begun to leave.
    pub(super) fn of(error: ureq::Error, may_be_sent: bool) -> Self {
        match error {
            ureq::Error::Protocol(error) => Self::Answer(format!("not HTTP ({error})")),
            ureq::Error::BodyExceedsLimit(_) => Self::Answer("longer than 16 MiB".to_owned()),
            error if may_be_sent => Self::Broken(error.into_io()),
            ureq::Error::Timeout(_) => Self::Connect(ErrorKind::TimedOut.into()),
            error => error
                .into_io()
                .downcast::<rustls::Error>()
                .map_or_else(Self::Connect, |error| Self::Tls(error.into())),
        }
    }

    /// Returns the error for a URL or a token that no request can carry. Nothing was sent.
    pub(super) fn invalid_request(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Connect(io::Error::new(ErrorKind::InvalidInput, error))
    }
}

/// Returns the body of the response to a JSON-RPC request, or the error that its status indicates.
pub(super) fn body_or_error(response: Response<Vec<u8>>) -> Result<Vec<u8>, HttpError> {
    let status = response.status();
    if status == StatusCode::OK {
        return Ok(response.into_body());
    }
    let text = String::from_utf8_lossy(response.body());
    match status {
        StatusCode::UNAUTHORIZED => Err(HttpError::Unauthorized),
        StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT => {
            Err(HttpError::Gateway(status.as_str().to_owned()))
        }
        // JSON-RPC errors may come with any other status.
        _ if text.starts_with('{') && text.contains("\"jsonrpc\"") => Ok(response.into_body()),
        StatusCode::PAYLOAD_TOO_LARGE => Err(HttpError::TooLarge),
        StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
            Err(HttpError::Unavailable(status))
        }
        StatusCode::PROXY_AUTHENTICATION_REQUIRED => Err(HttpError::Gateway(status.to_string())),
        _ if status.is_redirection() => {
            let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            Err(HttpError::Redirect { status, to: location.unwrap_or("no address").to_owned() })
        }
        _ => {
            let code = status.as_str();
            // The error page of a proxy says what is wrong in its title.
            let title = text.split_once("<title>").and_then(|(_, rest)| rest.split('<').next());
            let reason = title.map_or(&*text, |title| title.trim_start_matches(code).trim_start());
            let first_line = reason.lines().next().filter(|line| !line.starts_with('<'));
            let reason = first_line.or(status.canonical_reason()).unwrap_or_default().to_owned();
            // A web server that knows no JSON-RPC responds with a status such as 404, 405 or 501.
            let has_failed = status.is_server_error() && status != StatusCode::NOT_IMPLEMENTED;
            if has_failed || status == StatusCode::FORBIDDEN {
                return Err(HttpError::Status { status, reason });
            }
            Err(HttpError::Answer(format!("HTTP {code} {reason}")))
        }
    }
}
