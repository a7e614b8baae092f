//! Validates each HTTP request before its JSON is parsed (RPC-2).
//!
//! The checks run in this order: the `Host` (DNS rebinding), the `Origin` (CORS), the access token, the rate
//! limit, the HTTP method, the body's size, upload time and content type, and the JSON nesting depth. A
//! WebSocket upgrade needs only the first four checks.
//!
//! The body of a rejected request is read and discarded, up to 32 MiB, for 5 s, and on 8 connections at a
//! time. Closing a socket with unread data resets the connection, and the client would never see the error.

use std::net::IpAddr;
use std::sync::Arc;

use http_body_util::BodyExt;
use hyper::body::{Body, Bytes};
use hyper::header::{self, HeaderMap, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use jsonrpsee::server::http::{content_type_is_json, response};
use jsonrpsee::server::{HttpBody, HttpRequest, HttpResponse};
use synod_api::types::{ApiError, ErrorCode};
use tokio::sync::Semaphore;

use super::json_shape::Shape;
use super::large_messages;
use super::limits::RpcConfig;
use super::rate::Rates;
use super::tokens::{self, Pass};
use crate::serving::budget::{Budget, Claim};
use crate::serving::client::Client;
use crate::serving::slots::Slot;

/// The number of bytes of each request body that do not count against the server-wide memory limit for
/// bodies. Small calls are therefore accepted even when large batches have exhausted that limit.
const UNCOUNTED: usize = 16 * 1024;

/// The configuration and the limits for validating HTTP requests, shared by all connections.
#[derive(Debug)]
pub(super) struct RequestChecks {
    config: RpcConfig,
    pub(super) rates: Arc<Rates>,
    /// The shared byte budget for request bodies that are being received.
    bodies: Budget,
    /// Limits the number of rejected request bodies that are being read and discarded.
    drains: Arc<Semaphore>,
}

/// The outcome of validating an HTTP request.
pub(super) enum Checked {
    /// An accepted request body that contains a JSON-RPC call or batch. The `Pass` identifies the caller, and
    /// the `Claim` counts the body against the server's memory limit for requests.
    Calls(Pass, Bytes, Claim),
    /// An accepted request to upgrade to a WebSocket.
    Upgrade(Pass, Box<HttpRequest>),
    /// A response to send immediately, either an error or a CORS preflight response.
    Answer(HttpResponse),
}

impl RequestChecks {
    pub(super) fn new(config: RpcConfig) -> Self {
        let limits = &config.limits;
        let rates = Arc::new(Rates::new(limits.rate, limits.loopback_rate));
        let bodies = Budget::new(limits.bodies_bytes);
        let drains = Arc::new(Semaphore::new(limits.drains));
        Self { config, rates, bodies, drains }
    }

    /// Checks a request and receives its body.
    pub(super) async fn check_and_read_body<B>(
        &self,
        request: Request<B>,
        address: IpAddr,
        connection: &Slot,
    ) -> Checked
    where
        B: Body<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Into<jsonrpsee::core::BoxError> + Send,
    {
        if let Err(answer) = self.check_head(&request) {
            return Checked::Answer(*answer);
        }
        let pass = match self.authenticate_and_claim_slot(request.headers(), address, connection).await {
            Ok(pass) => pass,
            Err(answer) => {
                let (parts, body) = request.into_parts();
                self.discard_body_in_background(&parts.headers, body);
                return Checked::Answer(*answer);
            }
        };
        if !self.rates.wait_for_token(&pass.client).await {
            return Checked::Answer(error_response(StatusCode::TOO_MANY_REQUESTS, &rate_limit_error()));
        }
        if is_upgrade(request.headers()) {
            return Checked::Upgrade(pass, Box::new(request.map(HttpBody::new)));
        }
        if request.method() != Method::POST {
            let refusal = ApiError::new(ErrorCode::Malformed, "JSON-RPC calls use POST")
                .hint("to open the explorer page in a browser, use web.listen, port 9100 by default");
            return Checked::Answer(error_response(StatusCode::METHOD_NOT_ALLOWED, &refusal));
        }
        let is_json = content_type_is_json(&request);
        let (parts, mut body) = request.into_parts();
        let receiving = self.read_body(&pass.client, &parts.headers, &mut body);
        let received = tokio::time::timeout(self.config.limits.body_timeout, receiving).await;
        match received {
            Ok(Ok((body, slot))) if is_json => Checked::Calls(pass, body, slot),
            Ok(Ok(_)) => Checked::Answer(response::unsupported_content_type()),
            Ok(Err(answer)) => {
                self.discard_body_in_background(&parts.headers, body);
                Checked::Answer(*answer)
            }
            Err(_) => {
                let refusal = ApiError::new(ErrorCode::LimitExceeded, "the request's body came too slowly");
                Checked::Answer(error_response(StatusCode::REQUEST_TIMEOUT, &refusal))
            }
        }
    }

    /// Authenticates a request, and counts the connection against its caller's limit.
    async fn authenticate_and_claim_slot(
        &self,
        headers: &HeaderMap,
        address: IpAddr,
        connection: &Slot,
    ) -> Result<Pass, Box<HttpResponse>> {
        let address = connection.proxies().resolve_client_ip(address, headers);
        let pass = Pass::authenticate(self.config.tokens.as_ref(), headers, address)
            .await
            .ok_or_else(unauthorized)?;
        if connection.claim_or_wait(&pass.client).await {
            return Ok(pass);
        }
        let refusal = ApiError::new(ErrorCode::Busy, "too many open connections from this caller")
            .hint("close some, or send the calls as a batch");
        Err(Box::new(error_response(StatusCode::TOO_MANY_REQUESTS, &refusal)))
    }

    /// Discards the rest of a rejected body in the background, within limits. Closing a socket with unread
    /// data resets it, so a client that finishes writing before it reads would see the reset instead of the
    /// error.
    fn discard_body_in_background<B>(&self, headers: &HeaderMap, mut body: B)
    where
        B: Body<Data = Bytes> + Send + Unpin + 'static,
        B::Error: Send,
    {
        let mut left = self.config.limits.drain_bytes;
        let limit = self.config.limits.drain_timeout;
        // A client that sent `Expect` waits for the response before it sends a body.
        if headers.contains_key(header::EXPECT)
            || declared_length(headers).is_some_and(|length| length > left as u64)
        {
            return;
        }
        let Ok(slot) = Arc::clone(&self.drains).try_acquire_owned() else { return };
        crate::tasks::spawn(async move {
            let reading = async {
                while let Some(Ok(frame)) = body.frame().await {
                    left = left.saturating_sub(frame.data_ref().map_or(0, Bytes::len));
                    if left == 0 {
                        break;
                    }
                }
            };
            // The connection closes when the body is dropped, whether all of it came or not.
            let _ = tokio::time::timeout(limit, reading).await;
            drop(slot);
        });
    }

    /// Adds the CORS headers for an allowed origin to a response.
    pub(super) fn add_cors_headers(&self, origin: Option<HeaderValue>, response: &mut HttpResponse) {
        let Some(origin) = origin else { return };
        let headers = response.headers_mut();
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::VARY, HeaderValue::from_static("Origin"));
    }

    fn check_head<B>(&self, request: &Request<B>) -> Result<(), Box<HttpResponse>> {
        let headers = request.headers();
        let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
        if !self.config.is_allowed_host(host) {
            let refusal = ApiError::new(
                ErrorCode::Unavailable,
                "the request's Host is not a name of this server",
            )
            .hint(
                "call it by its address or by localhost, or add the name to rpc.hosts in node.toml, or with \
                         --rpc-host",
            );
            return Err(Box::new(error_response(StatusCode::FORBIDDEN, &refusal)));
        }
        if let Some(origin) = headers.get(header::ORIGIN) {
            if !self.config.is_allowed_origin(origin.as_bytes(), host) {
                let refusal =
                    ApiError::new(ErrorCode::Unavailable, "pages of this origin may not call the node")
                        .hint("name the origin in rpc.cors in the node's node.toml, and restart the node");
                return Err(Box::new(error_response(StatusCode::FORBIDDEN, &refusal)));
            }
            if request.method() == Method::OPTIONS {
                return Err(Box::new(preflight()));
            }
        }
        Ok(())
    }

    async fn read_body<B>(
        &self,
        client: &Client,
        headers: &HeaderMap,
        body: &mut B,
    ) -> Result<(Bytes, Claim), Box<HttpResponse>>
    where
        B: Body<Data = Bytes> + Unpin,
    {
        let limits = &self.config.limits;
        let limit = limits.body_bytes as usize;
        if declared_length(headers).is_some_and(|length| length > limit as u64) {
            return Err(too_large_response(limit));
        }
        let mut slot = self.bodies.empty_claim(client);
        let mut received = Vec::new();
        while let Some(frame) = body.frame().await {
            let Ok(frame) = frame else { return Err(bad_request_response("the request's body broke off")) };
            let Ok(data) = frame.into_data() else { continue };
            if received.len() + data.len() > limit {
                return Err(too_large_response(limit));
            }
            let more = (received.len() + data.len()).saturating_sub(UNCOUNTED) - slot.amount();
            if !slot.try_grow(more) {
                return Err(busy_response());
            }
            received.extend_from_slice(&data);
        }
        let received = Bytes::from(received);
        let json = received.clone();
        let depth = large_messages::offload_if_large(json.len(), async move { Shape::of(&json).depth })
            .await
            .ok_or_else(busy_response)?;
        if depth > limits.json_depth {
            return Err(bad_request_response("the request's JSON is nested too deeply"));
        }
        Ok((received, slot))
    }
}

fn declared_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Returns the error for a caller that has exceeded its rate limit so far that its call would have to wait
/// too long.
pub(super) fn rate_limit_error() -> ApiError {
    ApiError::new(ErrorCode::LimitExceeded, "too many requests from this caller")
        .hint("slow down")
        .details(serde_json::json!({ "rate_limited": true }))
}

fn is_upgrade(headers: &HeaderMap) -> bool {
    let upgrade = headers.get(header::UPGRADE).and_then(|value| value.to_str().ok());
    upgrade.is_some_and(|value| value.eq_ignore_ascii_case("websocket"))
}

fn too_large_response(limit: usize) -> Box<HttpResponse> {
    let refusal =
        ApiError::new(ErrorCode::LimitExceeded, format!("a request's body is at most {limit} bytes"));
    Box::new(error_response(StatusCode::PAYLOAD_TOO_LARGE, &refusal))
}

/// Builds the HTTP 401 response, which is identical for a missing, a wrong and a revoked token.
fn unauthorized() -> Box<HttpResponse> {
    let refusal = ApiError::new(ErrorCode::Unauthorized, "this node demands a valid token")
        .hint("send it as `Authorization: Bearer TOKEN`, or as the password of Basic authentication");
    let mut response = error_response(StatusCode::UNAUTHORIZED, &refusal);
    tokens::add_challenge_headers(response.headers_mut());
    Box::new(response)
}

fn busy_response() -> Box<HttpResponse> {
    let refusal =
        ApiError::new(ErrorCode::Busy, "the node is receiving too many requests").hint("try again shortly");
    Box::new(error_response(StatusCode::SERVICE_UNAVAILABLE, &refusal))
}

fn bad_request_response(sentence: &str) -> Box<HttpResponse> {
    Box::new(error_response(StatusCode::BAD_REQUEST, &ApiError::new(ErrorCode::Malformed, sentence)))
}

fn preflight() -> HttpResponse {
    let mut response = Response::new(HttpBody::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
    headers.insert(
        header::ACCESS_CONTROL_ALLOW_HEADERS,
        HeaderValue::from_static("content-type, authorization"),
    );
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static("600"));
    response
}

/// Builds an HTTP response with a JSON-RPC error. Its id is null, because the request was not parsed.
pub(super) fn error_response(status: StatusCode, refusal: &ApiError) -> HttpResponse {
    let error = serde_json::json!({
        "jsonrpc": "2.0", "id": null,
        "error": { "code": refusal.code.number(), "message": refusal.message, "data": refusal.to_data() },
    });
    let mut response = Response::new(HttpBody::from(error.to_string()));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    // The unread rest of this request must not be parsed as the next one.
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}
