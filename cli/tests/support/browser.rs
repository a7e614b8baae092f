//! Controls headless Chromium over two pipes, using the Chrome DevTools protocol. Each message ends with a
//! zero byte.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use serde_json::{Value, json};

use super::deadline::{DEADLINE, until};

/// The most unread messages.
const WAITING: usize = 1 << 12;
/// The time between the clicks of a person's double click.
const DOUBLE_CLICK_GAP: Duration = Duration::from_millis(280);

/// A browser, of whose tabs one is selected.
pub struct Browser {
    process: Child,
    stdin: ChildStdin,
    messages: Receiver<Value>,
    number: u64,
    session: Option<String>,
    /// Errors in the page: exceptions, and requests that its security policy refused.
    pub complaints: Vec<String>,
    _profile: tempfile::TempDir,
}

/// A tab of a [`Browser`].
pub struct Tab {
    session: String,
}

impl Browser {
    /// Opens a page. On a machine without Chrome or Chromium, reports the omission and returns `None`.
    pub fn open(url: &str) -> Option<Self> {
        // Chrome comes first, because Ubuntu's AppArmor rules block the sandbox of an unpackaged Chromium.
        let Some(program) = ["google-chrome", "chromium"].into_iter().find_map(super::find_on_path) else {
            super::report_skipped("the browser tests need `google-chrome` or `chromium` on the PATH");
            return None;
        };
        let profile = tempfile::tempdir().unwrap();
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
        command.arg(format!("--user-data-dir={}", profile.path().display()));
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
        let mut browser = Self {
            process,
            stdin,
            messages,
            number: 0,
            session: None,
            complaints: Vec::new(),
            _profile: profile,
        };
        browser.open_tab(url);
        Some(browser)
    }

    /// Opens a page in a new tab, and selects that tab.
    pub fn open_tab(&mut self, url: &str) -> Tab {
        self.session = None;
        let target = self.call("Target.createTarget", json!({ "url": "about:blank" }));
        let session = json!({ "targetId": target["targetId"], "flatten": true });
        let session = self.call("Target.attachToTarget", session);
        let tab = Tab { session: session["sessionId"].as_str().unwrap().to_owned() };
        self.select(&tab);
        for domain in ["Runtime.enable", "Log.enable", "Page.enable"] {
            self.call(domain, json!({}));
        }
        self.load(url);
        tab
    }

    fn load(&mut self, url: &str) {
        self.call("Page.navigate", json!({ "url": url }));
        let is_coming = "location.href === 'about:blank' || document.readyState !== 'complete'";
        until("the page to load", || self.evaluate(is_coming) != true);
    }

    /// Brings a tab to the front, and directs all further calls to it.
    pub fn select(&mut self, tab: &Tab) {
        self.session = Some(tab.session.clone());
        self.call("Page.bringToFront", json!({}));
    }

    /// Loads the page again.
    pub fn reload(&mut self) {
        let url = self.evaluate("location.href");
        // Unlike `Page.reload`, this call returns only after the old page is gone.
        self.call("Page.navigate", json!({ "url": "about:blank" }));
        self.load(url.as_str().unwrap());
    }

    /// Saves the page's downloads in `directory`.
    pub fn allow_downloads(&mut self, directory: &Path) {
        self.call("Browser.setDownloadBehavior", json!({ "behavior": "allow", "downloadPath": directory }));
    }

    fn call(&mut self, method: &str, params: Value) -> Value {
        self.number += 1;
        let mut message = json!({ "id": self.number, "method": method, "params": params });
        if let Some(session) = &self.session {
            message["sessionId"] = json!(session);
        }
        self.stdin.write_all(format!("{message}\0").as_bytes()).unwrap();
        loop {
            // A wait inside the page must time out first, because its failure shows the page's text.
            let mut answer =
                self.messages.recv_timeout(2 * DEADLINE).unwrap_or_else(|_| panic!("{method}: no answer"));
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

    /// The value of an expression in the page.
    #[track_caller]
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let question = json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let mut answer = self.call("Runtime.evaluate", question);
        assert!(answer["exceptionDetails"].is_null(), "{expression}: {answer}");
        answer["result"]["value"].take()
    }

    /// Waits until an expression has a true value, and returns it.
    #[track_caller]
    pub fn until(&mut self, expression: &str) -> Value {
        let deadline_ms = DEADLINE.as_millis();
        self.evaluate(&format!(
            "new Promise((done, fail) => {{ const end = performance.now() + {deadline_ms}; \
             const look = () => {{ const found = ({expression}); \
             if (found) done(found); else if (performance.now() > end) fail(document.body.innerText); \
             else setTimeout(look, 20); }}; look(); }})"
        ))
    }

    /// Waits until the page's main part contains this text.
    #[track_caller]
    pub fn until_text(&mut self, text: &str) {
        self.until(&format!("document.querySelector('main').innerText.includes({})", json!(text)));
    }

    /// Waits until the page's main part no longer contains this text.
    #[track_caller]
    pub fn until_text_is_gone(&mut self, text: &str) {
        self.until(&format!("!document.querySelector('main').innerText.includes({})", json!(text)));
    }

    /// Waits for the first element of `selector` with this text that a mouse could click, and clicks it.
    ///
    /// The page finds and clicks the element in one step. Mouse events would arrive later, at a position from
    /// which new content may have moved the element.
    #[track_caller]
    pub fn click(&mut self, selector: &str, text: &str) {
        let script = include_str!("click.js").trim_end().trim_end_matches(';');
        self.until(&format!("({script})({}, {})", json!(selector), json!(text)));
    }

    /// Clicks twice with the mouse at the place of the first element of `selector`, as a person's double click does.
    /// The second click hits whatever is there by then. It waits until `first_is_done` holds in the page, so that a
    /// slow machine does not hide a repeated action.
    #[track_caller]
    pub fn double_click_until(&mut self, selector: &str, first_is_done: &str) {
        self.click_repeatedly_until(selector, 2, first_is_done);
    }

    /// Like [`Self::double_click_until`], with any number of clicks. The events' timestamps have a person's gaps,
    /// however slow the machine is.
    #[track_caller]
    pub fn click_repeatedly_until(&mut self, selector: &str, clicks: u32, first_is_done: &str) {
        let element = format!("document.querySelector({})", json!(selector));
        self.until(&format!("{element}?.disabled === false"));
        let centre = self.evaluate(&format!(
            "{{ {element}.scrollIntoView({{ block: 'center', behavior: 'instant' }}); \
             const box = {element}.getBoundingClientRect(); [box.x + box.width / 2, box.y + box.height / 2] }}"
        ));
        let start = std::time::UNIX_EPOCH.elapsed().unwrap();
        for count in 1..=clicks {
            let timestamp = (start + DOUBLE_CLICK_GAP * (count - 1)).as_secs_f64();
            if count > 1 {
                std::thread::sleep(DOUBLE_CLICK_GAP);
                self.until(first_is_done);
            }
            for kind in ["mousePressed", "mouseReleased"] {
                let event = json!({ "type": kind, "x": centre[0], "y": centre[1], "button": "left", "clickCount": count, "timestamp": timestamp });
                self.call("Input.dispatchMouseEvent", event);
            }
        }
    }

    /// Replaces the text in the first field of `selector`.
    #[track_caller]
    pub fn fill(&mut self, selector: &str, text: &str) {
        self.click(selector, "");
        self.evaluate("document.activeElement.select()");
        self.type_text(text);
    }

    /// Types into the focused element.
    pub fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text }));
    }

    /// Presses a key: its name, its number, and the text that it types.
    pub fn press(&mut self, key: &str, number: u32, text: &str) {
        for kind in ["keyDown", "keyUp"] {
            let text = if kind == "keyDown" { text } else { "" };
            let event = json!({ "type": kind, "key": key, "windowsVirtualKeyCode": number, "text": text });
            self.call("Input.dispatchKeyEvent", event);
        }
    }

    /// Gives the page the width of a phone.
    pub fn set_viewport_width(&mut self, width: u32) {
        let size = json!({ "width": width, "height": 740, "deviceScaleFactor": 1, "mobile": true });
        self.call("Emulation.setDeviceMetricsOverride", size);
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
