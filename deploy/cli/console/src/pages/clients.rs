//! The connected clients, as `millrace clients` lists them.

use std::time::Duration;

use cli_client::connected_clients::{self, ConnectedClient};
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::times::format_duration;
use wire::ApiKey;

use crate::request::{PageRequest, within};
use crate::ui::form::{Control, filter_form};
use crate::ui::markup::{Markup, Tone, badge, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(25);
/// A client has a role if it has used one of these APIs.
const ROLES: [(&str, &[ApiKey]); 4] = [
    ("producer", &[ApiKey::Produce]),
    ("transactional", &[ApiKey::AddPartitionsToTxn, ApiKey::EndTxn]),
    (
        "consumer",
        &[ApiKey::Fetch, ApiKey::JoinGroup, ApiKey::ConsumerGroupHeartbeat],
    ),
    (
        "share consumer",
        &[ApiKey::ShareFetch, ApiKey::ShareGroupHeartbeat],
    ),
];

/// Shows the clients that match the parameter `search`.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    if !request.view()?.access.sees_cluster() {
        return Err(PageError::forbidden(
            "The list of clients needs the Describe permission on the cluster.",
        ));
    }
    let params = &request.params;
    let search = params.get("search").trim().to_lowercase();
    let (mut clients, failures) =
        within(QUERY_TIMEOUT, connected_clients::list(&request.conn_config())).await?;
    clients
        .retain(|client| (params.get("show") == "all" || !client.is_millrace()) && matches(client, &search));
    let fields = vec![
        params
            .field("search", "Search")
            .placeholder("ID, host, principal or library")
            .control(Control::Input("search")),
        params.field("show", "Show").options([
            ("", "Applications"),
            ("all", "Also brokers and millrace commands"),
        ]),
    ];
    let empty = if search.is_empty() {
        "No application is connected."
    } else {
        "No client matches the search."
    };
    let labels = [
        "client ID",
        "role",
        "host",
        "principal",
        "library",
        "brokers",
        "connections",
        "connected for",
    ];
    let table = Table::new(&labels, text(empty))
        .numeric(6..8)
        .page(request.position("page"), &clients, row);
    Ok(Page::new("/clients", "Clients")
        .with([filter_form("/clients", fields, "Search")])
        .with(
            failures
                .first()
                .map(|reason| notice(Tone::Warning, &format!("The list is incomplete: {reason}"))),
        )
        .with([Card::new("clients", pluralize(clients.len(), "client"))
            .note("when this page was loaded")
            .around([table])]))
}

fn matches(client: &ConnectedClient, search: &str) -> bool {
    let identity = &client.identity;
    [&identity.client_id, &identity.host, &identity.principal]
        .into_iter()
        .chain(&identity.library)
        .any(|text| text.to_lowercase().contains(search))
}

fn row(client: &ConnectedClient) -> Vec<Markup> {
    let identity = &client.identity;
    let roles = ROLES
        .iter()
        .filter(|(_, apis)| apis.iter().any(|api| client.uses(*api)));
    vec![
        text(&identity.client_id),
        roles.map(|(role, _)| badge(Tone::Neutral, role)).collect(),
        text(&identity.host),
        text(&identity.principal),
        [or_dash(identity.library.as_ref())]
            .into_iter()
            .chain(identity.version.as_deref().map(muted))
            .collect(),
        text(format_ids(&Vec::from_iter(client.brokers.iter().copied()))),
        text(client.connections),
        text(format_duration(
            i64::try_from(client.connected_for_ms).unwrap_or(i64::MAX),
        )),
    ]
}
