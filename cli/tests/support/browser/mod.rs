//! Controls a headless browser: Chrome or Chromium by default, and Firefox if `SYNOD_BROWSER` is `firefox`.

mod chromium;
mod firefox;

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use synod_test_features::wait::{DEADLINE, until};

use self::chromium::Chromium;
use self::firefox::Firefox;

/// The longest wait for a browser's response. A wait inside the page must time out first, because its failure shows
/// the page's text.
const RESPONSE_DEADLINE: Duration = DEADLINE.saturating_mul(2);
/// The time between the clicks of a person's double click.
const DOUBLE_CLICK_GAP: Duration = Duration::from_millis(280);
/// The height of the page after [`Browser::set_viewport_width`].
const PHONE_HEIGHT: u32 = 740;

/// A browser, of whose tabs one is selected.
pub struct Browser {
    driver: Box<dyn Driver>,
    /// Errors in the page up to the last evaluation: exceptions, and requests that its security policy refused.
    pub complaints: Vec<String>,
    _profile: tempfile::TempDir,
}

/// A tab of a [`Browser`].
pub struct Tab {
    id: String,
}

/// The operations for which each browser has its own protocol. They act on the selected tab.
trait Driver {
    /// Opens an empty tab, and selects it.
    fn create_tab(&mut self) -> Tab;
    fn select(&mut self, tab: &Tab);
    /// Returns after the previous page is gone.
    fn navigate(&mut self, url: &str);
    /// Returns the value of a script, or the description of its exception. A promise is awaited.
    fn evaluate(&mut self, script: &str) -> Result<Value, Value>;
    fn click_at(&mut self, click: &Click);
    fn type_text(&mut self, text: &str);
    fn press(&mut self, key: &str, number: u32, text: &str);
    fn set_viewport(&mut self, width: u32, height: u32);
    fn allow_downloads(&mut self, directory: &Path);
    fn take_complaints(&mut self) -> Vec<String>;
}

/// One of a series of mouse clicks at the same place.
struct Click {
    x: f64,
    y: f64,
    /// The click's position in the series, from 1.
    count: u32,
    /// The time since the Unix epoch.
    time: Duration,
}

impl Browser {
    /// Opens a page. On a machine without the browser, reports the omission and returns `None`.
    pub fn open(url: &str) -> Option<Self> {
        let profile = tempfile::tempdir().unwrap();
        let driver: Box<dyn Driver> = match std::env::var("SYNOD_BROWSER").as_deref() {
            Ok("firefox") => Box::new(Firefox::start(profile.path())?),
            Ok("chromium") | Err(_) => Box::new(Chromium::start(profile.path())?),
            Ok(other) => panic!("SYNOD_BROWSER is {other}, but must be chromium or firefox"),
        };
        let mut browser = Self { driver, complaints: Vec::new(), _profile: profile };
        browser.open_tab(url);
        Some(browser)
    }

    /// Opens a page in a new tab, and selects that tab.
    pub fn open_tab(&mut self, url: &str) -> Tab {
        let tab = self.driver.create_tab();
        self.load(url);
        tab
    }

    fn load(&mut self, url: &str) {
        self.driver.navigate(url);
        let is_coming = "location.href === 'about:blank' || document.readyState !== 'complete'";
        until("the page to load", || self.evaluate(is_coming) != true);
    }

    /// Brings a tab to the front, and directs all further calls to it.
    pub fn select(&mut self, tab: &Tab) {
        self.driver.select(tab);
    }

    /// Loads the page again.
    pub fn reload(&mut self) {
        let url = self.evaluate("location.href");
        // Unlike a browser's own reload command, this call returns only after the old page is gone.
        self.driver.navigate("about:blank");
        self.load(url.as_str().unwrap());
    }

    /// Saves the page's downloads in `directory`.
    pub fn allow_downloads(&mut self, directory: &Path) {
        self.driver.allow_downloads(directory);
    }

    /// The value of an expression in the page.
    #[track_caller]
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let result = self.driver.evaluate(expression);
        self.complaints.extend(self.driver.take_complaints());
        match result {
            Ok(value) => value,
            Err(exception) => panic!("{expression}: {exception}"),
        }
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
        let [x, y] = [0, 1].map(|index| centre[index].as_f64().unwrap());
        let start = std::time::UNIX_EPOCH.elapsed().unwrap();
        for count in 1..=clicks {
            if count > 1 {
                std::thread::sleep(DOUBLE_CLICK_GAP);
                self.until(first_is_done);
            }
            self.driver.click_at(&Click { x, y, count, time: start + DOUBLE_CLICK_GAP * (count - 1) });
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
        self.driver.type_text(text);
    }

    /// Presses a key: its name, its number, and the text that it types.
    pub fn press(&mut self, key: &str, number: u32, text: &str) {
        self.driver.press(key, number, text);
    }

    /// Gives the page the width of a phone.
    pub fn set_viewport_width(&mut self, width: u32) {
        self.driver.set_viewport(width, PHONE_HEIGHT);
    }
}
