//! Controls headless Chromium over two pipes, using the Chrome DevTools protocol. Each message ends with a
//! zero byte.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};

use serde_json::{Value, json};

use super::{Click, Driver, RESPONSE_DEADLINE, Tab};
use crate::support::{find_on_path, report_skipped};

/// The most unread messages.
const WAITING: usize = 1 << 12;

pub(super) struct Chromium {
    process: Child,
    stdin: ChildStdin,
    messages: Receiver<Value>,
    number: u64,
    session: Option<String>,
    complaints: Vec<String>,
}

impl Chromium {
    pub(super) fn start(profile: &Path) -> Option<Self> {
        // Chrome comes first, because Ubuntu's AppArmor rules block the sandbox of an unpackaged Chromium.
        let Some(program) = ["google-chrome", "chromium"].into_iter().find_map(find_on_path) else {
            report_skipped("the browser tests need `google-chrome` or `chromium` on the PATH");
            return None;
        };
        let mut command = Command::new("sh");
        // The browser listens on the descriptor 3, and answers on 4.
        command.args(["-c", "exec \"$0\" \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1"]).arg(program);
        command.args([
            "--headless",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
        ]);
        command.args(["--disable-background-networking", "--disable-component-update", "--disable-sync"]);
        command.arg(format!("--user-data-dir={}", profile.display()));
        if rustix::process::geteuid().is_root() {
            // As root it does not start otherwise.
            command.arg("--no-sandbox");
        }
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let stdin = process.stdin.take().unwrap();
        let answers = process.stdout.take().unwrap();
        let (heard, messages) = sync_channel(WAITING);
        std::thread::spawn(move || {
            // The thread ends with the browser or the test.
            for message in BufReader::new(answers).split(0) {
                let Ok(message) = message else { return };
                if heard.send(serde_json::from_slice(&message).unwrap()).is_err() {
                    return;
                }
            }
        });
        Some(Self { process, stdin, messages, number: 0, session: None, complaints: Vec::new() })
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        self.number += 1;
        let mut message = json!({ "id": self.number, "method": method, "params": params });
        if let Some(session) = &self.session {
            message["sessionId"] = json!(session);
        }
        self.stdin.write_all(format!("{message}\0").as_bytes()).unwrap();
        loop {
            let mut answer = self
                .messages
                .recv_timeout(RESPONSE_DEADLINE)
                .unwrap_or_else(|_| panic!("{method}: no answer"));
            match answer["method"].as_str() {
                Some("Runtime.exceptionThrown") => self.complaints.push(answer.to_string()),
                Some("Log.entryAdded") if answer["params"]["entry"]["level"] == "error" => {
                    self.complaints.push(answer.to_string());
                }
                Some(_) => {}
                None if answer["id"] == self.number => {
                    assert!(answer["error"].is_null(), "{method}: {answer}");
                    return answer["result"].take();
                }
                None => {}
            }
        }
    }
}

impl Driver for Chromium {
    fn create_tab(&mut self) -> Tab {
        self.session = None;
        let target = self.call("Target.createTarget", json!({ "url": "about:blank" }));
        let session = json!({ "targetId": target["targetId"], "flatten": true });
        let session = self.call("Target.attachToTarget", session);
        let tab = Tab { id: session["sessionId"].as_str().unwrap().to_owned() };
        self.select(&tab);
        for domain in ["Runtime.enable", "Log.enable", "Page.enable"] {
            self.call(domain, json!({}));
        }
        tab
    }

    fn select(&mut self, tab: &Tab) {
        self.session = Some(tab.id.clone());
        self.call("Page.bringToFront", json!({}));
    }

    fn navigate(&mut self, url: &str) {
        self.call("Page.navigate", json!({ "url": url }));
    }

    fn evaluate(&mut self, script: &str) -> Result<Value, Value> {
        let request = json!({ "expression": script, "awaitPromise": true, "returnByValue": true });
        let mut response = self.call("Runtime.evaluate", request);
        if response["exceptionDetails"].is_null() {
            Ok(response["result"]["value"].take())
        } else {
            Err(response)
        }
    }

    fn click_at(&mut self, Click { x, y, count, time }: &Click) {
        for kind in ["mousePressed", "mouseReleased"] {
            let event = json!({
                "type": kind, "x": x, "y": y, "button": "left", "clickCount": count, "timestamp": time.as_secs_f64(),
            });
            self.call("Input.dispatchMouseEvent", event);
        }
    }

    fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text }));
    }

    fn press(&mut self, key: &str, number: u32, text: &str) {
        for kind in ["keyDown", "keyUp"] {
            let text = if kind == "keyDown" { text } else { "" };
            let event = json!({ "type": kind, "key": key, "windowsVirtualKeyCode": number, "text": text });
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    fn set_viewport(&mut self, width: u32, height: u32) {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": true });
        self.call("Emulation.setDeviceMetricsOverride", size);
    }

    fn allow_downloads(&mut self, directory: &Path) {
        self.call("Browser.setDownloadBehavior", json!({ "behavior": "allow", "downloadPath": directory }));
    }

    fn take_complaints(&mut self) -> Vec<String> {
        std::mem::take(&mut self.complaints)
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
