//! `millrace keys`: prints the catalogue of configuration keys as a reference page or as JSON.

use cli_io::terminal::{Style, print, print_json};
use config::{Key, KeyState, NodeRoles, Scope, catalogue, render_reference_page};
use serde::Serialize;

#[derive(Debug, Serialize)]
struct KeyView {
    key: &'static str,
    of: &'static str,
    state: &'static str,
    /// The node role that uses the key. `None` for unused keys and topic keys.
    role: Option<&'static str>,
    /// `None` if there is no default or a value is required.
    default: Option<String>,
    allowed: String,
    documentation: &'static str,
}

/// Prints the catalogue.
pub fn run(style: Style) {
    match style {
        Style::Text => render_reference_page().lines().for_each(print),
        Style::Json => {
            let keys = [Scope::Node, Scope::Topic]
                .into_iter()
                .flat_map(|scope| catalogue().keys(scope));
            print_json(&keys.map(view).collect::<Vec<_>>());
        }
    }
}

fn view(key: &Key) -> KeyView {
    KeyView {
        key: key.name,
        of: match key.scope {
            Scope::Node => "node",
            Scope::Topic => "topic",
            Scope::Group => "group",
            Scope::ClientMetrics => "client-metrics",
        },
        state: match key.state {
            KeyState::Supported => "served",
            KeyState::Ignored => "without effect",
            KeyState::Rejected => "refused",
        },
        role: key.roles.map(NodeRoles::name),
        default: key.default_value().text(),
        allowed: key.validator.describe(key.value_type),
        documentation: key.documentation(),
    }
}
