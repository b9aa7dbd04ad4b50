//! What a page gets: the console, the user's session, and the parameters.

use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use cli_admin::cluster::check::CheckReport;
use cli_client::connection_config::ConnectionConfig;
use cli_client::timeout::timeout;
use percent_encoding::percent_decode_str;

use cli_io::error::CliError;
use cli_io::terminal::list::join;
use host::{Clock as _, OsClock};
use parking_lot::{Mutex, MutexGuard};

use super::access::Access;
use super::command_line::CommandLine;
use super::monitor::state::{ClusterState, Monitor, Sampled};
use super::record_browser::cache::ScanCache;
use super::sessions::{PAGE_CONNECT_TIMEOUT, Session, Sessions};
use super::settings::ConsoleSettings;
use super::ui::form::{ENCODED_SUFFIX, Field};
use super::ui::href::Href;
use super::ui::markup::{Link, Markup};
use super::ui::page::PageError;
use super::ui::panels;
use super::ui::table::PagePosition;

/// A command names several brokers, so that it works while some are down.
const COMMAND_BROKERS_MAX: usize = 5;
/// The values of the parameter `range`, with their labels and their seconds.
const CHART_RANGES: [(&str, &str, Option<u32>); 4] = [
    ("1m", "1 min", Some(60)),
    ("5m", "5 min", Some(300)),
    ("15m", "15 min", Some(900)),
    ("", "Up to 1 h", None),
];

/// Everything that the requests share.
#[derive(Debug)]
pub struct Console {
    pub settings: ConsoleSettings,
    pub monitor: Monitor,
    /// The latest result of `millrace cluster check`.
    pub check: Mutex<Sampled<CheckReport>>,
    pub sessions: Sessions,
    pub scans: ScanCache,
}

impl Console {
    /// Creates a console without sessions.
    pub fn new(settings: ConsoleSettings) -> Self {
        Self {
            monitor: Monitor::new(
                settings.conn_config.clone(),
                settings.controllers.clone(),
                settings.interval,
            ),
            settings,
            check: Mutex::default(),
            sessions: Sessions::default(),
            scans: ScanCache::default(),
        }
    }
}

/// The parameters of a query string or of a posted form. They are not `Debug`, because one may be a password.
#[derive(Default)]
pub struct Params(Vec<(String, String)>);

impl Params {
    /// Parses a query string.
    pub fn parse(encoded: &[u8]) -> Self {
        // No form has this many fields.
        let pairs = form_urlencoded::parse(encoded).take(32);
        let decoded = pairs.map(|(name, value)| match name.strip_suffix(ENCODED_SUFFIX) {
            Some(name) => (
                name.to_owned(),
                percent_decode_str(&value).decode_utf8_lossy().into_owned(),
            ),
            None => (name.into_owned(), value.into_owned()),
        });
        Self(decoded.collect())
    }

    /// Parses a posted form, in which browsers send each line break as CR LF.
    pub fn parse_form(encoded: &[u8]) -> Self {
        Self::parse(
            String::from_utf8_lossy(encoded)
                .replace("%0D%0A", "%0A")
                .as_bytes(),
        )
    }

    /// Returns a parameter, which is empty if it is missing.
    pub fn get(&self, name: &str) -> &str {
        self.0
            .iter()
            .find(|(other, _)| other == name)
            .map_or("", |(_, value)| value)
    }

    /// Parses a number, unless it is missing.
    ///
    /// # Errors
    /// The parameter is not such a number.
    pub fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, PageError> {
        let text = Some(self.get(name).trim()).filter(|text| !text.is_empty());
        let parse = |text: &str| {
            text.parse()
                .map_err(|_| PageError::invalid(format!("The {name} must be a whole number, not {text:?}.")))
        };
        text.map(parse).transpose()
    }

    /// Returns a field that shows a parameter.
    pub fn field(&self, name: &'static str, label: &'static str) -> Field {
        Field::new(name, label, self.get(name))
    }

    /// Returns a link with these parameters.
    pub fn href(&self, path: &str) -> Href {
        self.0
            .iter()
            .fold(Href::new(path), |href, (name, value)| href.with(name, value))
    }
}

/// An authenticated request.
pub struct PageRequest {
    pub console: Arc<Console>,
    pub session: Arc<Session>,
    /// The address of the browser.
    pub host: IpAddr,
    pub path: String,
    pub params: Params,
    pub is_post: bool,
    /// True if a page is updating itself, and false if the user has opened or reloaded it.
    pub is_refresh: bool,
}

/// The cluster's state as one user may see it. It holds the monitor's lock, so it must not be kept across an `await`.
#[derive(Debug)]
pub struct ClusterView<'a> {
    pub state: MutexGuard<'a, ClusterState>,
    pub access: Access,
    pub now_ms: i64,
}

impl PageRequest {
    /// Returns the cluster's state.
    ///
    /// # Errors
    /// The ACLs are unknown, so nothing may be shown.
    pub fn view(&self) -> Result<ClusterView<'_>, PageError> {
        let state = self.console.monitor.state.lock();
        let access = Access::new(&state, self.session.user.as_ref()).ok_or_else(|| {
            let reason = state
                .security
                .authorization
                .error
                .as_deref()
                .unwrap_or("it has only just started");
            PageError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                format!("The console has not read the ACLs yet: {reason}"),
            )
        })?;
        Ok(ClusterView {
            state,
            access,
            now_ms: OsClock::new().wall().0,
        })
    }

    /// Returns the connection settings with the user's credentials.
    pub fn conn_config(&self) -> ConnectionConfig {
        let user = self.session.user.as_ref();
        ConnectionConfig {
            connect_timeout: PAGE_CONNECT_TIMEOUT,
            ..user.map_or_else(|| self.console.monitor.brokers(), |user| user.conn_config.clone())
        }
    }

    /// Renders a command for a shell, with the options that connect it to this cluster.
    pub fn command(&self, line: &CommandLine) -> Markup {
        let brokers = self.conn_config().brokers;
        let bootstrap = join(brokers.iter().take(COMMAND_BROKERS_MAX), ",");
        let config = match &self.session.user {
            Some(_) => Some("client.properties".to_owned()),
            None => self
                .console
                .settings
                .command_config
                .as_ref()
                .map(|path| path.display().to_string()),
        };
        panels::command(
            &line
                .clone()
                .option("bootstrap", &bootstrap)
                .each("command-config", config.as_deref())
                .shell_text(),
        )
    }

    /// Returns the link to this page.
    pub fn here(&self) -> Href {
        self.params.href(&self.path)
    }

    /// Returns the seconds that the page's charts show, or `None` for all that the console has.
    pub fn chart_range(&self) -> Option<u32> {
        let chosen = CHART_RANGES
            .into_iter()
            .find(|(name, ..)| *name == self.params.get("range"));
        chosen.and_then(|(.., seconds)| seconds)
    }

    /// Renders the links that choose that range.
    pub fn chart_ranges(&self) -> Markup {
        let links = CHART_RANGES.map(|(name, label, seconds)| {
            (
                Link::new(label, self.here().with("range", name)),
                seconds == self.chart_range(),
            )
        });
        panels::ranges(links.into())
    }

    /// Returns the page of a table that this parameter selects.
    pub fn position(&self, param: &'static str) -> PagePosition {
        PagePosition {
            here: self.here(),
            param,
            number: self.params.get(param).parse().unwrap_or(1),
        }
    }
}

/// Limits the time that a page waits for the cluster.
///
/// # Errors
/// The error of the query, or a timeout.
pub async fn within<T>(
    limit: Duration,
    query: impl Future<Output = Result<T, CliError>>,
) -> Result<T, PageError> {
    let timed_out = |_| {
        let message = format!(
            "The cluster did not respond within {} s. The overview shows what is down.",
            limit.as_secs()
        );
        PageError::new(StatusCode::GATEWAY_TIMEOUT, message)
    };
    Ok(timeout(limit, query).await.map_err(timed_out)??)
}
