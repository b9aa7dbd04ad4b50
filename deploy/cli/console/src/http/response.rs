//! Turns a page into a response.

use axum::response::{Html, IntoResponse as _, Response};
use cli_io::terminal::escape_control;

use crate::request::Console;
use crate::sessions::Session;
use crate::ui::markup::Markup;
use crate::ui::page::{Layout, Page, SessionInfo};

/// Renders a page for a session.
pub fn for_session(page: &Page, console: &Console, session: &Session) -> Response {
    let status = &console.monitor.state.lock().status;
    let cluster_id = status
        .value
        .as_ref()
        .and_then(|status| status.reports.cluster_id.clone())
        .unwrap_or_default();
    let session_info = SessionInfo {
        user: session
            .user
            .as_ref()
            .map(|user| escape_control(&user.principal.name)),
        csrf_token: session.csrf_token.clone(),
        cluster_name: escape_control(console.settings.cluster_name.as_ref().unwrap_or(&cluster_id)),
        cluster_id,
        is_read_only: console.settings.is_read_only,
    };
    render(page, Some(session_info))
}

/// Renders a page for a browser that has no session.
pub fn anonymous(page: &Page) -> Response {
    render(page, None)
}

fn render(page: &Page, session_info: Option<SessionInfo>) -> Response {
    (
        page.status,
        Html(Markup::of(&Layout { page, session_info }).to_string()),
    )
        .into_response()
}
