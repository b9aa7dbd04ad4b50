//! What the history pages have in common.

use cli_admin::metadata::parse_path;
use cli_admin::metadata::point::HistoryPoint;
use metadata_history::history::Path;

use crate::request::Params;
use crate::ui::form::Field;
use crate::ui::href::Href;
use crate::ui::markup::Link;
use crate::ui::page::{Page, PageError};

/// Returns an empty page with the tabs of the history.
pub fn history_page(current_tab: &str, params: &Params) -> Page {
    let tabs = [("Timeline", "/history"), ("Compare two moments", "/history/diff")];
    let tab = |(label, path)| {
        (
            Link::new(label, Href::new(path).with("path", params.get("path"))),
            path == current_tab,
        )
    };
    Page {
        tabs: tabs.into_iter().map(tab).collect(),
        ..Page::new("/history", "History")
    }
}

/// Returns the field for [`path_param`].
pub fn path_field(params: &Params) -> Field {
    params.field("path", "Path").placeholder("/topics/orders/config")
}

/// Parses the parameter `path`.
///
/// # Errors
/// The path is not in the metadata tree.
pub fn path_param(params: &Params) -> Result<Path, PageError> {
    parse_path(params.get("path").trim()).map_err(PageError::invalid)
}

/// Parses a parameter that is an offset or a time. A missing one means now.
///
/// # Errors
/// It is neither.
pub fn point_param(params: &Params, name: &str) -> Result<HistoryPoint, PageError> {
    match params.get(name).trim() {
        "" => Ok(HistoryPoint::Now),
        text => text
            .parse()
            .map_err(|reason| PageError::invalid(format!("{text:?} is {reason}"))),
    }
}
