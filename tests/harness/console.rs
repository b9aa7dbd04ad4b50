//! Runs `millrace console`, and sends it plain HTTP requests.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use net::http::{self, Method, Request, Response};
use tempfile::TempDir;

use crate::binaries::binary;
use crate::cluster::ports;
use crate::process::Process;
use crate::wait;

/// The time for a page to show something.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// A running console.
pub struct Console {
    pub process: Process,
    pub port: u16,
    /// The printed address, with the token if there is one.
    pub url: String,
    dir: TempDir,
}

impl Console {
    /// Starts a console for these brokers that samples once a second, unless the options name an interval.
    pub fn start(bootstrap: &str, options: &[&str]) -> Result<Console> {
        let (dir, port) = (tempfile::tempdir()?, ports::free()?);
        let mut command = Command::new(binary("millrace")?);
        command.args([
            "console",
            "--json",
            "--bootstrap",
            bootstrap,
            "--listen",
            &format!("127.0.0.1:{port}"),
        ]);
        command.args(options);
        if !options.contains(&"--interval") {
            command.args(["--interval", "1"]);
        }
        let process = Process::start(command, &dir.path().join("log"))?;
        let mut console = Console {
            process,
            port,
            url: String::new(),
            dir,
        };
        console.url = wait::until("the console prints its address", TIMEOUT, || {
            let printed: serde_json::Value = serde_json::from_str(&console.output()?)
                .with_context(|| console.output().unwrap_or_default())?;
            Ok(printed["url"].as_str().context("no URL")?.to_owned())
        })?;
        Ok(console)
    }

    /// Returns everything that the console has printed.
    pub fn output(&self) -> Result<String> {
        Ok(std::fs::read_to_string(self.dir.path().join("log"))?)
    }

    /// Opens a session with the printed token.
    pub fn session(&self) -> Result<HttpSession> {
        HttpSession::open(&self.url)
    }
}

/// Plain HTTP requests to a console on loopback.
#[derive(Clone, Debug)]
pub struct HttpSession {
    pub port: u16,
    /// Empty without a session.
    pub cookie: String,
}

impl HttpSession {
    /// Opens a session with an address that has a token.
    pub fn open(url: &str) -> Result<HttpSession> {
        let (port, query) = url
            .trim_start_matches("http://127.0.0.1:")
            .split_once('/')
            .context("not a console's address")?;
        let anonymous = HttpSession {
            port: port.parse()?,
            cookie: String::new(),
        };
        anonymous.with_cookie_of(&anonymous.get(&format!("/{query}"))?)
    }

    /// Returns the session that a response has opened.
    pub fn with_cookie_of(&self, response: &Response<String>) -> Result<HttpSession> {
        let cookie = response
            .headers()
            .get("set-cookie")
            .with_context(|| format!("no cookie in {}", response.body()))?;
        let cookie = cookie.to_str()?.split(';').next().unwrap_or_default().to_owned();
        Ok(HttpSession {
            port: self.port,
            cookie,
        })
    }

    /// Sends a request. These headers replace those that a page of the console would send.
    pub fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Response<String>> {
        let (host, origin) = (
            format!("127.0.0.1:{}", self.port),
            format!("http://127.0.0.1:{}", self.port),
        );
        let usual = [
            ("host", host.as_str()),
            ("origin", &origin),
            ("cookie", &self.cookie),
        ];
        let usual = usual
            .iter()
            .filter(|(name, _)| headers.iter().all(|(other, _)| other != name));
        let all = usual.chain(headers).filter(|(_, value)| !value.is_empty());
        let request = all.fold(
            Request::builder().method(method).uri(path),
            |request, (name, value)| request.header(*name, *value),
        );
        let response = http::send_request(
            ("127.0.0.1", self.port),
            None,
            request.body(body.to_owned().into())?,
            TIMEOUT,
            64 << 20,
        );
        let response = http::block_on(response).map_err(anyhow::Error::msg)?;
        Ok(response.map(|body| String::from_utf8_lossy(&body).into_owned()))
    }

    /// Opens a page.
    pub fn get(&self, path: &str) -> Result<Response<String>> {
        self.send(Method::GET, path, &[], "")
    }

    /// Requests a page as its script does when it updates itself.
    pub fn refresh(&self, path: &str) -> Result<Response<String>> {
        self.send(Method::GET, path, &[("millrace-refresh", "1")], "")
    }

    /// Posts an encoded form with the session's CSRF token.
    pub fn post(&self, path: &str, form: &str) -> Result<Response<String>> {
        let csrf = hidden_field(self.get("/change/topic")?.body(), "csrf").unwrap_or_default();
        self.send(Method::POST, path, &[], &format!("{form}&csrf={csrf}"))
    }

    /// Refreshes a page until its HTML contains `part`, and returns the HTML.
    pub fn wait_for(&self, path: &str, part: &str) -> Result<String> {
        wait::until(&format!("{path} contains {part:?}"), TIMEOUT, || {
            let html = self.refresh(path)?.into_body();
            ensure!(html.contains(part), "{html}");
            Ok(html)
        })
    }
}

/// Returns the value of the first hidden field with this name.
pub fn hidden_field(html: &str, name: &str) -> Option<String> {
    Some(
        html.split_once(&format!("name=\"{name}\" value=\""))?
            .1
            .split_once('"')?
            .0
            .to_owned(),
    )
}

/// Returns true if the text says why a killed broker was fenced. The cause depends on which evidence the controller
/// gets first.
pub fn names_a_cause(text: &str) -> bool {
    [
        "its port is closed",
        "the process was probably killed",
        "no heartbeat",
    ]
    .iter()
    .any(|cause| text.contains(cause))
}
