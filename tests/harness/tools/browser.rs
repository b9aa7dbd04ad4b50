//! Headless Chromium, driven through the WebDriver protocol. It resolves no name, so it can reach only loopback.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use net::http::{self, Method, Request};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::declared::Tool;
use crate::cluster::ports;
use crate::process::Process;
use crate::{TIMEOUT, wait};

/// WebDriver's name for the reference to an element.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// WebDriver's codes for two keys.
pub const TAB: &str = "\u{e004}";
pub const ENTER: &str = "\u{e007}";

const FLAGS: [&str; 11] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-first-run",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--window-size=1280,900",
];

/// A browser with one window.
pub struct Browser {
    port: u16,
    session: String,
    /// The scheme, host and port of the first address.
    origin: String,
    _driver: Process,
    profile: TempDir,
}

impl Browser {
    /// Starts a browser and opens an address.
    pub fn open(url: &str) -> Result<Browser> {
        Tool::Chromium.assert_declared();
        let (profile, port) = (tempfile::tempdir()?, ports::free()?);
        let mut command = Command::new("chromedriver");
        command.arg(format!("--port={port}"));
        let driver = Process::start(command, &profile.path().join("driver.log"))
            .context("these tests need Chromium and chromedriver on the PATH")?;
        let mut flags: Vec<String> = FLAGS.map(str::to_owned).into();
        flags.push(format!(
            "--user-data-dir={}",
            profile.path().join("profile").display()
        ));
        // Chromium refuses to run as root with its sandbox.
        flags.extend(
            rustix::process::geteuid()
                .is_root()
                .then(|| "--no-sandbox".to_owned()),
        );
        let capabilities = json!({
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": flags, "prefs": { "download.default_directory": profile.path() } },
            "goog:loggingPrefs": { "browser": "SEVERE" },
        });
        wait::until("chromedriver listens", TIMEOUT, || {
            call(port, Method::GET, "/status", &Value::Null)
        })?;
        let session = call(
            port,
            Method::POST,
            "/session",
            &json!({ "capabilities": { "alwaysMatch": capabilities } }),
        )?;
        let browser = Browser {
            port,
            session: session["sessionId"].as_str().context("no session")?.to_owned(),
            origin: Vec::from_iter(url.split('/').take(3)).join("/"),
            _driver: driver,
            profile,
        };
        browser.post("url", &json!({ "url": url }))?;
        Ok(browser)
    }

    fn post(&self, command: &str, body: &Value) -> Result<Value> {
        call(
            self.port,
            Method::POST,
            &format!("/session/{}/{command}", self.session),
            body,
        )
    }

    /// Opens a path of the console, or a whole address.
    pub fn visit(&self, path: &str) -> Result<()> {
        let origin = if path.starts_with('/') {
            self.origin.as_str()
        } else {
            ""
        };
        self.post("url", &json!({ "url": format!("{origin}{path}") }))
            .map(drop)
    }

    /// Evaluates an expression in the page, and waits if it is a promise.
    pub fn evaluate(&self, expression: &str) -> Result<Value> {
        self.post(
            "execute/sync",
            &json!({ "script": format!("return {expression}"), "args": [] }),
        )
    }

    /// Returns the visible text of all elements that match a selector, with single spaces between the words.
    pub fn text(&self, selector: &str) -> Result<String> {
        let texts = self.evaluate(&format!(
            "[...document.querySelectorAll({})].map(it => it.innerText).join(' ')",
            json!(selector)
        ))?;
        Ok(Vec::from_iter(texts.as_str().unwrap_or_default().split_whitespace()).join(" "))
    }

    /// Waits, without reloading the page, until the text of a selector contains `part`. Returns that text.
    pub fn wait_for(&self, selector: &str, part: &str) -> Result<String> {
        wait::until(&format!("{selector} shows {part:?}"), TIMEOUT, || {
            let text = self.text(selector)?;
            ensure!(
                text.contains(part),
                "it shows {text:?}, in a page with {:?}",
                self.text("main")?
            );
            Ok(text)
        })
    }

    /// Waits for an element and sends it a command. A live page may replace the element between the two requests.
    fn act(&self, (using, value): (&str, &str), command: &str, body: &Value) -> Result<()> {
        wait::until(&format!("{command} on {value}"), TIMEOUT, || {
            let found = self.post("element", &json!({ "using": using, "value": value }))?;
            let element = found[ELEMENT].as_str().context("no element")?;
            self.post(&format!("element/{element}/{command}"), body).map(drop)
        })
    }

    /// Clicks the first element that matches a selector.
    pub fn click(&self, selector: &str) -> Result<()> {
        self.act(("css selector", selector), "click", &json!({}))
    }

    /// Follows the link with this text.
    pub fn follow(&self, text: &str) -> Result<()> {
        self.navigate(|| self.act(("link text", text), "click", &json!({})))
    }

    /// Fills the fields of a form, and presses the button with this text.
    pub fn submit(&self, fields: &[(&str, &str)], button: &str) -> Result<()> {
        for (name, value) in fields {
            let field = format!("[name={name}]");
            if self.evaluate(&format!("document.querySelector('select{field}') !== null"))? == true {
                self.click(&format!("{field} option[value='{value}']"))?;
            } else {
                self.act(("css selector", &field), "clear", &json!({}))?;
                self.act(("css selector", &field), "value", &json!({ "text": value }))?;
            }
        }
        self.navigate(|| {
            self.act(
                ("xpath", &format!("//button[starts-with(., '{button}')]")),
                "click",
                &json!({}),
            )
        })
    }

    /// Runs an action that leaves the page, and waits for the next page.
    fn navigate(&self, action: impl FnOnce() -> Result<()>) -> Result<()> {
        self.evaluate("window.isOldPage = true")?;
        action()?;
        let has_loaded = || self.evaluate("!window.isOldPage && document.readyState === 'complete'");
        wait::until_equal("the next page has loaded", TIMEOUT, json!(true), has_loaded).map(drop)
    }

    /// Presses the browser's Back button.
    pub fn back(&self) -> Result<()> {
        self.post("back", &json!({})).map(drop)
    }

    /// Clicks a link, and returns the content of the file that it downloads.
    pub fn download(&self, link: &str, file_name: &str) -> Result<Vec<u8>> {
        self.act(("link text", link), "click", &json!({}))?;
        let path = self.profile.path().join(file_name);
        wait::until("the download ends", TIMEOUT, || {
            let content = std::fs::read(&path)?;
            ensure!(!content.is_empty(), "the name is only reserved");
            Ok(content)
        })
    }

    /// Returns the text in the clipboard.
    pub fn clipboard(&self) -> Result<Value> {
        self.post(
            "permissions",
            &json!({ "descriptor": { "name": "clipboard-read" }, "state": "granted" }),
        )?;
        self.evaluate("navigator.clipboard.readText()")
    }

    /// Presses keys.
    pub fn press(&self, keys: &[&str]) -> Result<()> {
        let actions: Vec<Value> = keys
            .iter()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key })))
            .collect();
        self.post(
            "actions",
            &json!({ "actions": [{ "type": "key", "id": "keyboard", "actions": actions }] }),
        )
        .map(drop)
    }

    /// Makes the page as wide as a phone.
    pub fn use_narrow_screen(&self) -> Result<()> {
        let params = json!({ "width": 375, "height": 700, "deviceScaleFactor": 1, "mobile": false });
        self.post(
            "goog/cdp/execute",
            &json!({ "cmd": "Emulation.setDeviceMetricsOverride", "params": params }),
        )
        .map(drop)
    }

    /// Returns the errors of scripts and the violations of the content security policy since the last call.
    pub fn script_errors(&self) -> Result<Vec<String>> {
        let log = self.post("se/log", &json!({ "type": "browser" }))?;
        let errors = log
            .as_array()
            .into_iter()
            .flatten()
            .filter(|entry| entry["source"] != "network");
        Ok(errors.map(|entry| entry["message"].to_string()).collect())
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Killing the driver would leave the browser running.
        let _ = call(
            self.port,
            Method::DELETE,
            &format!("/session/{}", self.session),
            &Value::Null,
        );
    }
}

fn call(port: u16, method: Method, path: &str, body: &Value) -> Result<Value> {
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("host", format!("127.0.0.1:{port}"))
        .body(body.into())?;
    let response = http::block_on(http::send_request(
        ("127.0.0.1", port),
        None,
        request,
        2 * TIMEOUT,
        64 << 20,
    ));
    let response = response.map_err(anyhow::Error::msg)?;
    let value = serde_json::from_slice::<Value>(response.body())?["value"].take();
    ensure!(response.status().is_success(), "{path}: {}", value["message"]);
    Ok(value)
}
