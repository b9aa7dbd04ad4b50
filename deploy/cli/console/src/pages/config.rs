//! The configuration of a topic, a broker or a group, with who changed each value and when.

use std::time::Duration;

use cli_admin::config::get::{self, ConfigEntryView};
use cli_admin::config::target::ConfigTarget;
use cli_client::Cluster;
use cli_io::terminal::origin::OriginView;
use metadata::history::Origin;
use metadata::record::ConfigResource;
use metadata::security::{Operation, ResourceType};

use super::findings::origin_link;
use super::topic::{topic_page, visible_topic};
use crate::request::{ClusterView, PageRequest, within};
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, code, link, muted, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Shows the resource of the parameter `target`, which is named as in `millrace config get`.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let target: ConfigTarget = request.params.get("target").parse().map_err(PageError::invalid)?;
    let page = match &target {
        ConfigTarget::Topic(name) => {
            visible_topic(&request.view()?, name).map(|_| topic_page(name, "Configuration"))?
        }
        ConfigTarget::Group(name) => Page::new("/groups", &format!("Configuration of {name}")),
        ConfigTarget::Broker(id) => Page::new("/", &format!("Configuration of broker {id}")),
        ConfigTarget::AllBrokers => Page::new("/", "Cluster-wide configuration"),
        ConfigTarget::ClientMetrics(name) => Page::new("/", &format!("Client metrics subscription {name}")),
    };
    let change = Href::new("/change/config").with("target", &target);
    let page = page.action("Change configuration", change.clone());
    let query =
        async { get::describe(&mut Cluster::connect(&request.conn_config()).await?, &target, &[]).await };
    let result = within(QUERY_TIMEOUT, query).await;
    let view = request.view()?;
    let entries = match result {
        Ok(entries) => entries,
        Err(error) => {
            return Ok(page
                .with_error(&error)
                .with(overrides_in_metadata(&view, &target)));
        }
    };
    let row = |entry: &ConfigEntryView| {
        let is_editable = !entry.read_only && !entry.sensitive && !request.console.settings.is_read_only;
        let edit = change.clone().with(
            "set",
            format!("{}={}", entry.key, entry.value.as_deref().unwrap_or_default()),
        );
        let key = if is_editable {
            link(&entry.key, edit)
        } else {
            text(&entry.key)
        };
        let mut cells = vec![key, code(entry.value_text())];
        cells.extend(if entry.own {
            author(origin(&view, target.resource(), &entry.key)).to_vec()
        } else {
            vec![muted(entry.source)]
        });
        cells
    };
    let (own, inherited): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.own);
    let inherited = Table::new(
        &["key", "value", "from"],
        text("Each broker has its own defaults."),
    )
    .rows(inherited.into_iter().map(row));
    Ok(page.with([
        overrides_card(own.into_iter().map(row)),
        Card::new("inherited", "Inherited values").around([inherited]),
    ]))
}

fn overrides_card(rows: impl Iterator<Item = Vec<Markup>>) -> Markup {
    let table = Table::new(
        &["key", "value", "changed by", "changed at"],
        text("Nothing is set here."),
    );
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
        let value = if metadata::config::is_secret(&resource, key) {
            "(secret)"
        } else {
            value
        };
        [text(key), code(value)]
            .into_iter()
            .chain(author(origin(view, resource.clone(), key)))
            .collect()
    });
    vec![
        notice(Tone::Neutral, "These overrides come from the metadata."),
        overrides_card(rows),
    ]
}
