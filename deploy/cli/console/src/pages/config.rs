//! The configuration of a topic, a broker or a group, with who changed each value and when.

use std::time::Duration;

use cli_admin::config::get::{self, ConfigEntryView};
use cli_admin::config::target::ConfigTarget;
use cli_client::Cluster;
use config::{Scope, catalogue};
use findings::OriginView;
use metadata::record::ConfigResource;
use metadata::security::{Operation, ResourceType};
use metadata_history::history::Origin;

use super::findings::origin_link;
use super::topic::{topic_page, visible_topic};
use crate::request::{ClusterView, PageRequest, within};
use crate::ui::form::{Control, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, caption, code, link, muted, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(15);

/// Shows the resource of the parameter `target`, which is named as in `millrace config get`.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let target: ConfigTarget = request.params.get("target").parse().map_err(PageError::invalid)?;
    let page = empty_page(request, &target)?;
    let change = Href::new("/change/config").with("target", &target);
    let fields = vec![
        request.params.field("target", "").hide(),
        request
            .params
            .field("search", "Key or description contains")
            .control(Control::Input("search")),
    ];
    let page = page
        .action("Change configuration", change.clone())
        .with([filter_form("/config", fields, "Search")]);
    let query =
        async { get::describe(&mut Cluster::connect(&request.conn_config()).await?, &target, &[]).await };
    let result = within(QUERY_TIMEOUT, query).await;
    let view = request.view()?;
    let mut entries = match result {
        Ok(entries) => entries,
        Err(error) => {
            return Ok(page
                .with_error(&error)
                .with(overrides_in_metadata(&view, &target)));
        }
    };
    let search = request.params.get("search").trim().to_lowercase();
    entries.retain(|entry| {
        entry.key.contains(&search) || description(&target, &entry.key).to_lowercase().contains(&search)
    });
    let row = |entry: &ConfigEntryView| {
        let key = [
            key_link(request, entry, &change),
            caption(description(&target, &entry.key)),
        ];
        let mut cells = vec![Markup::from_iter(key), value_cell(&entry.key, entry.value_text())];
        cells.extend(if entry.own {
            author(origin(&view, target.resource(), &entry.key)).to_vec()
        } else {
            vec![muted(entry.source)]
        });
        cells
    };
    let (own, inherited): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.own);
    let empty = |usual| {
        text(if search.is_empty() {
            usual
        } else {
            "No key matches the search."
        })
    };
    let inherited = Table::new(
        &["key", "value", "from"],
        empty("Each broker has its own defaults."),
    )
    .rows(inherited.into_iter().map(row));
    Ok(page.with([
        overrides_card(own.into_iter().map(row), empty("Nothing is set here.")),
        Card::new("inherited", "Inherited values").around([inherited]),
    ]))
}

fn empty_page(request: &PageRequest, target: &ConfigTarget) -> Result<Page, PageError> {
    Ok(match target {
        ConfigTarget::Topic(name) => {
            let view = request.view()?;
            visible_topic(&view, name)?;
            topic_page(&view, name, "Configuration")
        }
        ConfigTarget::Group(name) => Page::new("/groups", &format!("Configuration of {name}")),
        ConfigTarget::Broker(id) => Page::new("/", &format!("Configuration of broker {id}")),
        ConfigTarget::AllBrokers => Page::new("/", "Cluster-wide configuration"),
        ConfigTarget::ClientMetrics(name) => Page::new("/", &format!("Client metrics subscription {name}")),
    })
}

/// Links a key to the form that changes it. That form has one line for each key.
fn key_link(request: &PageRequest, entry: &ConfigEntryView, change: &Href) -> Markup {
    let value = entry.value.as_deref().unwrap_or_default();
    if entry.read_only
        || entry.sensitive
        || request.console.settings.is_read_only
        || value.contains(char::is_control)
    {
        return text(&entry.key);
    }
    link(
        &entry.key,
        change.clone().with("set", format!("{}={value}", entry.key)),
    )
}

fn description(target: &ConfigTarget, key: &str) -> &'static str {
    let scope = match target {
        ConfigTarget::Topic(_) => Scope::Topic,
        ConfigTarget::Group(_) => Scope::Group,
        ConfigTarget::ClientMetrics(_) => Scope::ClientMetrics,
        ConfigTarget::Broker(_) | ConfigTarget::AllBrokers => Scope::Node,
    };
    catalogue().find(scope, key).map_or("", |key| key.documentation())
}

fn value_cell(key: &str, value: &str) -> Markup {
    match format::config_value(key, value) {
        Some(words) => Markup::from_iter([text(words), caption(value)]),
        None => code(value),
    }
}

fn overrides_card(rows: impl Iterator<Item = Vec<Markup>>, empty: Markup) -> Markup {
    let table = Table::new(&["key", "value", "changed by", "changed at"], empty);
    Card::new("overrides", "Overrides").around([table.rows(rows)])
}

fn origin<'a>(view: &'a ClusterView<'_>, resource: ConfigResource, key: &str) -> Option<&'a Origin> {
    view.state
        .metadata
        .value
        .as_ref()?
        .events
        .config_origin(resource, key)
        .map(AsRef::as_ref)
}

fn author(origin: Option<&Origin>) -> [Markup; 2] {
    let Some(origin) = origin else {
        return [muted("not in the history"), muted("–")];
    };
    let time = origin_link(origin);
    [
        text(OriginView::from(origin).actor()),
        link(time.label, time.href),
    ]
}

/// Shows the overrides when no broker can.
fn overrides_in_metadata(view: &ClusterView<'_>, target: &ConfigTarget) -> Vec<Markup> {
    let is_allowed = match target {
        ConfigTarget::Topic(name) => {
            view.access
                .allows(Operation::DescribeConfigs, ResourceType::Topic, name)
        }
        ConfigTarget::Group(name) => {
            view.access
                .allows(Operation::DescribeConfigs, ResourceType::Group, name)
        }
        _ => view.access.allows_on_cluster(Operation::DescribeConfigs),
    };
    if !is_allowed {
        return Vec::new();
    }
    let Some(image) = view.state.image() else {
        return Vec::new();
    };
    let resource = target.resource();
    let values = image
        .configs
        .get(&resource)
        .into_iter()
        .flat_map(|values| values.iter());
    let rows = values.map(|(key, value)| {
        let value = if config::is_secret(&resource, key) {
            "(secret)"
        } else {
            value
        };
        [text(key), value_cell(key, value)]
            .into_iter()
            .chain(author(origin(view, resource.clone(), key)))
            .collect()
    });
    vec![
        notice(Tone::Neutral, "These overrides come from the metadata."),
        overrides_card(rows, text("Nothing is set here.")),
    ]
}
