//! Controls headless Firefox over a WebSocket on loopback, using the WebDriver BiDi protocol.

use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use synod_test_features::wait::poll;
use tungstenite::{Message, WebSocket};

use super::{Click, Driver, RESPONSE_DEADLINE, Tab};
use crate::support::process::Node;
use crate::support::{find_on_path, report_skipped};

pub(super) struct Firefox {
    socket: WebSocket<TcpStream>,
    number: u64,
    /// The selected tab.
    context: String,
    complaints: Vec<String>,
    _process: Node,
}

impl Firefox {
    pub(super) fn start(profile: &Path) -> Option<Self> {
        let Some(program) = ["firefox-esr", "firefox"].into_iter().find_map(find_on_path) else {
            report_skipped("the browser tests need `firefox-esr` or `firefox` on the PATH");
            return None;
        };
        write_preferences(profile);

        let mut command = Command::new(program);
        command.args(["--headless", "--no-remote", "--remote-debugging-port", "0", "--profile"]).arg(profile);
        command.env("HOME", profile).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let process = Node(command.spawn().unwrap());

        let address = poll(|| read_server_address(profile)).expect("Firefox starts its server");
        let stream = TcpStream::connect(&address).unwrap();
        stream.set_read_timeout(Some(RESPONSE_DEADLINE)).unwrap();
        let (socket, _) = tungstenite::client(format!("ws://{address}/session"), stream).unwrap();
        let mut firefox =
            Self { socket, number: 0, context: String::new(), complaints: Vec::new(), _process: process };
        firefox.call("session.new", json!({ "capabilities": {} }));
        firefox.call("session.subscribe", json!({ "events": ["log.entryAdded"] }));
        Some(firefox)
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        match self.try_call(method, params) {
            Ok(result) => result,
            Err(error) => panic!("{method}: {error}"),
        }
    }

    fn try_call(&mut self, method: &str, params: Value) -> Result<Value, Value> {
        self.number += 1;
        let request = json!({ "id": self.number, "method": method, "params": params });
        self.socket.send(Message::text(request.to_string())).unwrap();
        loop {
            let message = self.socket.read().unwrap_or_else(|error| panic!("{method}: {error}"));
            let Message::Text(text) = message else { continue };
            let mut response: Value = serde_json::from_str(&text).unwrap();
            if response["id"] == self.number {
                return if response["type"] == "success" {
                    Ok(response["result"].take())
                } else {
                    Err(response)
                };
            }
            if response["method"] == "log.entryAdded" && response["params"]["level"] == "error" {
                self.complaints.push(response.to_string());
            }
        }
    }
}

impl Driver for Firefox {
    fn create_tab(&mut self) -> Tab {
        let created = self.call("browsingContext.create", json!({ "type": "tab" }));
        let tab = Tab { id: created["context"].as_str().unwrap().to_owned() };
        self.select(&tab);
        tab
    }

    fn select(&mut self, tab: &Tab) {
        self.context.clone_from(&tab.id);
        self.call("browsingContext.activate", json!({ "context": self.context }));
    }

    fn navigate(&mut self, url: &str) {
        self.call(
            "browsingContext.navigate",
            json!({ "context": self.context, "url": url, "wait": "complete" }),
        );
    }

    fn evaluate(&mut self, script: &str) -> Result<Value, Value> {
        let request =
            json!({ "expression": script, "target": { "context": self.context }, "awaitPromise": true });
        let response = self.try_call("script.evaluate", request)?;
        if response["type"] == "success" { Ok(plain_json(&response["result"])) } else { Err(response) }
    }

    /// The protocol cannot set a click's count or time, so on a busy machine its clicks would form no series. The
    /// page therefore dispatches the click itself.
    fn click_at(&mut self, Click { x, y, count, .. }: &Click) {
        let options =
            json!({ "bubbles": true, "cancelable": true, "detail": count, "clientX": x, "clientY": y });
        // Unlike a mouse, a dispatched event would also reach a disabled button.
        let script = format!(
            "{{ const target = document.elementFromPoint({x}, {y}); \
             if (!target.closest(':disabled')) target.dispatchEvent(new MouseEvent('click', {options})); }}"
        );
        self.evaluate(&script).unwrap();
    }

    fn type_text(&mut self, text: &str) {
        self.evaluate(&format!("document.execCommand('insertText', false, {})", json!(text))).unwrap();
    }

    fn press(&mut self, key: &str, _number: u32, _text: &str) {
        // WebDriver names special keys by characters of Unicode's private use area.
        let value = match key {
            "Enter" => "\u{e006}",
            "End" => "\u{e010}",
            "ArrowLeft" => "\u{e012}",
            "ArrowRight" => "\u{e014}",
            "ArrowDown" => "\u{e015}",
            character => character,
        };
        let actions = ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": value }));
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": actions });
        self.call("input.performActions", json!({ "context": self.context, "actions": [keyboard] }));
    }

    fn set_viewport(&mut self, width: u32, height: u32) {
        let viewport = json!({ "width": width, "height": height });
        self.call("browsingContext.setViewport", json!({ "context": self.context, "viewport": viewport }));
    }

    fn allow_downloads(&mut self, directory: &Path) {
        let behavior = json!({ "type": "allowed", "destinationFolder": directory });
        self.call("browser.setDownloadBehavior", json!({ "downloadBehavior": behavior }));
    }

    fn take_complaints(&mut self) -> Vec<String> {
        std::mem::take(&mut self.complaints)
    }
}

fn write_preferences(profile: &Path) {
    let preferences = [
        // The tests use only IP addresses, so these two keep Firefox from contacting its vendor's services.
        ("network.dns.disabled", json!(true)),
        ("network.proxy.type", json!(0)),
        // As on a phone, scroll bars take no space.
        ("ui.useOverlayScrollbars", json!(1)),
        ("browser.download.alwaysOpenPanel", json!(false)),
    ];
    let lines = preferences.map(|(name, value)| format!("user_pref(\"{name}\", {value});\n"));
    std::fs::write(profile.join("user.js"), lines.concat()).unwrap();
}

/// Returns the address on which Firefox listens, once Firefox has written it to the profile.
fn read_server_address(profile: &Path) -> Option<String> {
    let file = std::fs::read(profile.join("WebDriverBiDiServer.json")).ok()?;
    let server: Value = serde_json::from_slice(&file).ok()?;
    Some(format!("{}:{}", server["ws_host"].as_str()?, server["ws_port"]))
}

/// Converts one of the protocol's typed values. An element becomes an empty object, as in Chromium.
fn plain_json(remote: &Value) -> Value {
    let items = remote["value"].as_array().into_iter().flatten();
    match remote["type"].as_str().unwrap() {
        "undefined" | "null" | "boolean" | "number" | "string" => remote["value"].clone(),
        "array" => items.map(plain_json).collect(),
        "object" => items.map(|entry| (entry[0].as_str().unwrap(), plain_json(&entry[1]))).collect(),
        _ => json!({}),
    }
}
