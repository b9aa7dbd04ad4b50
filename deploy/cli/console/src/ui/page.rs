//! A whole page, and the error that takes its place.

use std::time::Duration;

use askama::Template;
use axum::http::StatusCode;
use cli_io::error::CliError;
use cli_io::terminal::escape_control;

use super::href::Href;
use super::markup::{Link, Markup};
use super::panels::error_notice;

/// The interval at which a live page requests its content from the console.
pub const LIVE_INTERVAL: Duration = Duration::from_millis(500);

/// The content of a page.
#[derive(Clone, Debug, Default)]
pub struct Page {
    pub status: StatusCode,
    /// The path of the navigation entry that the page belongs to.
    pub section: &'static str,
    pub title: String,
    pub badges: Markup,
    /// Links to changes. They are hidden in a read-only console.
    pub actions: Vec<Link>,
    /// Related pages, and whether each is the current one.
    pub tabs: Vec<(Link, bool)>,
    pub blocks: Vec<Markup>,
    /// The time after which the page updates itself.
    pub refresh: Option<Duration>,
    /// The ID of the dry run that the page offers to confirm.
    pub preview: Option<String>,
}

impl Page {
    /// Creates a page that does not update itself.
    pub fn new(section: &'static str, title: &str) -> Self {
        Self {
            section,
            title: escape_control(title),
            ..Self::default()
        }
    }

    /// Creates a page that updates itself.
    pub fn live(section: &'static str, title: &str) -> Self {
        Self::new(section, title).into_live()
    }

    /// Makes the page update itself.
    pub fn into_live(mut self) -> Self {
        self.refresh = Some(LIVE_INTERVAL);
        self
    }

    /// Appends blocks.
    pub fn with(mut self, blocks: impl IntoIterator<Item = Markup>) -> Self {
        self.blocks.extend(blocks);
        self
    }

    /// Adds a link to a change.
    pub fn action(mut self, label: &str, href: Href) -> Self {
        self.actions.push(Link::new(label, href));
        self
    }

    /// Appends an error, and takes its status.
    pub fn with_error(self, error: &PageError) -> Self {
        Self {
            status: error.status,
            ..self.with([error_notice(&error.message)])
        }
    }
}

/// The reason why a page cannot be shown.
#[derive(Debug)]
pub struct PageError {
    pub status: StatusCode,
    pub message: String,
}

impl PageError {
    /// Creates an error.
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self {
            status,
            message: message.into(),
        }
    }

    /// Creates the error for a parameter that the user has to correct.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    /// Creates the error for something that the user may not do.
    pub fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message)
    }
}

impl From<CliError> for PageError {
    fn from(error: CliError) -> Self {
        let status = match error {
            CliError::Usage(_) => StatusCode::BAD_REQUEST,
            CliError::Client(_) => StatusCode::BAD_GATEWAY,
            _ => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self::new(status, error.to_string())
    }
}

impl From<PageError> for Page {
    fn from(error: PageError) -> Self {
        Page::new("", error.status.canonical_reason().unwrap_or("Error")).with_error(&error)
    }
}

/// What the layout shows about the session.
#[derive(Debug)]
pub struct SessionInfo {
    /// `None` if the session was opened with the token.
    pub user: Option<String>,
    pub csrf_token: String,
    pub cluster_id: String,
    pub cluster_name: String,
    pub is_read_only: bool,
}

/// A page in the layout.
#[derive(Debug, Template)]
#[template(path = "layout.html")]
pub struct Layout<'a> {
    pub page: &'a Page,
    /// `None` before the user is authenticated.
    pub session_info: Option<SessionInfo>,
}

impl Layout<'_> {
    /// The entries of the main navigation, with their paths.
    const SECTIONS: [(&'static str, &'static str); 10] = [
        ("Overview", "/"),
        ("Risks", "/risks"),
        ("Topics", "/topics"),
        ("Schemas", "/schemas"),
        ("Groups", "/groups"),
        ("Clients", "/clients"),
        ("Transactions", "/transactions"),
        ("Mirrors", "/mirrors"),
        ("Security", "/security"),
        ("History", "/history"),
    ];
}
