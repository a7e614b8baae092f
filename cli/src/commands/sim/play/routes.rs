//! Responds to the playground's HTTP requests.
//!
//! - `GET /`, `/show/…` and `/play/…` serve the embedded files.
//! - `GET /catalogue` lists the puzzles, scenes and protocols.
//! - `POST /position` plays the script in the body. `POST /position/NAME` plays the body as moves in a puzzle.
//!
//! Every request carries its whole game, so the server keeps no state.

use std::sync::Arc;

use http::header::{self, HeaderMap, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use synod_node::rpc::hosts;
use synod_sim::scene;
use tokio::sync::Semaphore;

use super::catalogue::Catalogue;
use crate::commands::sim::show::{SCRIPT_LIMIT, normalise_script, player};

const HTML: &str = "text/html; charset=utf-8";
const CSS: &str = "text/css; charset=utf-8";
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";
const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=utf-8";

/// The embedded files besides the player's modules, each with its URL path and content type.
const FILES: [(&str, &str, &str); 12] = [
    ("/", HTML, include_str!("playground.html")),
    ("/show/player.css", CSS, player::STYLE),
    ("/play/playground.css", CSS, include_str!("playground.css")),
    ("/play/address.js", JAVASCRIPT, include_str!("address.js")),
    ("/play/api.js", JAVASCRIPT, include_str!("api.js")),
    ("/play/briefing.js", JAVASCRIPT, include_str!("briefing.js")),
    ("/play/clicks.js", JAVASCRIPT, include_str!("clicks.js")),
    ("/play/contents.js", JAVASCRIPT, include_str!("contents.js")),
    ("/play/editor.js", JAVASCRIPT, include_str!("editor.js")),
    ("/play/inboxes.js", JAVASCRIPT, include_str!("inboxes.js")),
    ("/play/main.js", JAVASCRIPT, include_str!("main.js")),
    ("/play/progress.js", JAVASCRIPT, include_str!("progress.js")),
];

/// The content security policy. A link can carry any script, so the page must never create markup from strings.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; connect-src 'self'; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
                      require-trusted-types-for 'script'; trusted-types 'none'";

const CONCURRENT_REPLAYS: usize = 2;

pub(super) struct Playground {
    catalogue: Catalogue,
    replays: Arc<Semaphore>,
}

impl Playground {
    pub(super) fn new(catalogue: Catalogue) -> Self {
        Self { catalogue, replays: Arc::new(Semaphore::new(CONCURRENT_REPLAYS)) }
    }

    pub(super) async fn respond(self: Arc<Self>, request: Request<Incoming>) -> Response<String> {
        let (head, body) = request.into_parts();
        if let Err(reason) = check_host_and_origin(&head.headers) {
            return response(StatusCode::FORBIDDEN, TEXT, reason);
        }
        match (head.method, head.uri.path()) {
            (Method::GET, "/catalogue") => {
                response(StatusCode::OK, JSON, self.catalogue.to_json().to_string())
            }
            (Method::GET | Method::HEAD, path) => embedded_file(path).unwrap_or_else(not_found),
            (Method::POST, "/position") => self.respond_with_position(None, body).await,
            (Method::POST, path) => match path.strip_prefix("/position/") {
                Some(puzzle) => self.respond_with_position(Some(puzzle.to_owned()), body).await,
                None => not_found(),
            },
            _ => not_found(),
        }
    }

    async fn respond_with_position(
        self: Arc<Self>,
        puzzle: Option<String>,
        body: Incoming,
    ) -> Response<String> {
        let Ok(body) = Limited::new(body, SCRIPT_LIMIT).collect().await else {
            let reason = format!("a script has at most {} KiB", SCRIPT_LIMIT >> 10);
            return response(StatusCode::PAYLOAD_TOO_LARGE, TEXT, reason);
        };
        let script = normalise_script(&String::from_utf8_lossy(&body.to_bytes()));
        // The replay owns the permit, because it continues even if its client disconnects.
        let permit = Arc::clone(&self.replays).acquire_owned().await;
        let replay = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            self.replay(puzzle.as_deref(), &script)
        });
        replay.await.unwrap_or_else(|_| {
            let reason = "this script stopped the engine unexpectedly; please report it as a bug";
            response(StatusCode::INTERNAL_SERVER_ERROR, TEXT, reason)
        })
    }

    fn replay(&self, puzzle: Option<&str>, script: &str) -> Response<String> {
        let position = match puzzle.map(|name| self.catalogue.puzzle(name)) {
            None => scene::position("Free play", script),
            Some(Some(puzzle)) => puzzle.position(script),
            Some(None) => return not_found(),
        };
        response(StatusCode::OK, JSON, serde_json::to_string(&position).expect("positions serialize"))
    }
}

/// Rejects foreign host names (DNS rebinding) and requests from other web pages, by the explorer's rules.
fn check_host_and_origin(headers: &HeaderMap) -> Result<(), &'static str> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !hosts::is_accepted_host(host, &[]) {
        return Err("the request's Host is not this machine: open the playground at 127.0.0.1 or localhost");
    }
    if headers.get(header::ORIGIN).is_some_and(|origin| !hosts::is_origin_of(origin.as_bytes(), host)) {
        return Err("other web pages may not use the playground");
    }
    Ok(())
}

fn embedded_file(path: &str) -> Option<Response<String>> {
    if let Some((_, content_type, content)) = FILES.iter().find(|(known, ..)| *known == path) {
        return Some(response(StatusCode::OK, content_type, *content));
    }
    let name = path.strip_prefix("/show/")?;
    let (_, source) = player::MODULES.iter().find(|(known, _)| *known == name)?;
    Some(response(StatusCode::OK, JAVASCRIPT, *source))
}

fn not_found() -> Response<String> {
    response(StatusCode::NOT_FOUND, TEXT, "the playground has no such page or puzzle")
}

fn response(status: StatusCode, content_type: &'static str, body: impl Into<String>) -> Response<String> {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    for (name, value) in [
        ("content-type", content_type),
        ("content-security-policy", POLICY),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "no-referrer"),
        ("cross-origin-opener-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
        ("cache-control", "no-cache"),
    ] {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
