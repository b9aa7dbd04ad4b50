//! Who writes and reads a topic, and how its partitions compare, as `millrace topic traffic` shows it.

use std::time::Duration;

use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::traffic::{self, ClientTraffic, PartitionTraffic, TopicTraffic};
use cli_io::terminal::table::format_bytes;
use cli_io::terminal::times::format_duration;

use super::topic::{topic_page, visible_topic};
use crate::request::{PageRequest, within};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, caption, link, meter, narrow_caption, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice, paragraph};
use crate::ui::table::Table;

const QUERY_TIMEOUT: Duration = Duration::from_secs(15);

/// Shows the traffic of the topic of the parameter `name`.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let name = request.params.get("name");
    visible_topic(&request.view()?, name)?;
    let page = topic_page(&request.view()?, name, "Traffic");
    let query = async {
        let mut brokers = BrokerFanOut::connect(&request.conn_config(), DETAILS_TIMEOUT).await?;
        traffic::describe(&mut brokers, name).await
    };
    let traffic = match within(QUERY_TIMEOUT, query).await {
        Ok(traffic) => traffic,
        Err(error) => return Ok(page.with_error(&error)),
    };
    let mut page = page.with(
        traffic
            .failures
            .iter()
            .map(|reason| notice(Tone::Warning, &format::sentence(reason))),
    );
    let window = format!(
        "averages over the {} before this page was loaded",
        format_duration(traffic.window_ms)
    );
    page = match traffic.producers.as_ref().zip(traffic.consumers.as_ref()) {
        Some((producers, consumers)) => page.with([
            Card::new("producers", "Producers").note(&window).around([clients(
                request,
                "producers",
                producers,
            )]),
            Card::new("consumers", "Consumers").around([clients(request, "consumers", consumers)]),
        ]),
        None => page.with([notice(
            Tone::Neutral,
            "The list of clients needs the Read permission on the topic, or Describe on the cluster.",
        )]),
    };
    Ok(page.with([partitions(request, &traffic)]))
}

fn clients(request: &PageRequest, role: &'static str, clients: &[ClientTraffic]) -> Markup {
    let row = |client: &ClientTraffic| {
        let mut errors = text(format::count(client.errors));
        if let Some(error) = &client.last_error {
            let tone = if client.errors_per_second > 0.0 {
                Tone::Bad
            } else {
                Tone::Neutral
            };
            errors = Markup::from_iter([badge(tone, &format::count(client.errors)), caption(error)]);
        }
        let origin = narrow_caption(&format!("{} at {}", client.principal, client.host));
        vec![
            Markup::from_iter([text(client.name()), origin]),
            text(&client.principal),
            text(&client.host),
            text(client.state()),
            or_dash(client.records_per_second.map(format::record_rate)),
            text(format::byte_rate(client.bytes_per_second)),
            text(format_bytes(client.bytes.unsigned_abs())),
            errors,
        ]
    };
    let labels = [
        "client ID",
        "principal",
        "host",
        "state",
        "records",
        "throughput",
        "total",
        "errors",
    ];
    Table::new(&labels, text(format!("The brokers have seen no {role}.")))
        .numeric(4..7)
        .wide_only([1, 2, 3, 4, 6])
        .page(request.position(role), clients, row)
}

fn partitions(request: &PageRequest, traffic: &TopicTraffic) -> Markup {
    let written = |partition: &PartitionTraffic| partition.bytes_in_per_second;
    let total: f64 = traffic.partitions.iter().map(written).sum();
    let mut partitions = traffic.partitions.clone();
    partitions.sort_by(|one, other| {
        written(other)
            .total_cmp(&written(one))
            .then(other.size_bytes.cmp(&one.size_bytes))
    });
    let summary = Href::records(&traffic.topic).with("mode", "summary");
    let row = |partition: &PartitionTraffic| {
        vec![
            text(partition.partition),
            or_dash(partition.leader),
            or_dash(partition.size_bytes.map(format_bytes)),
            text(format::record_rate(partition.records_in_per_second)),
            text(format::byte_rate(partition.bytes_out_per_second)),
            meter(
                written(partition) as u64,
                total as u64,
                &format::byte_rate(written(partition)),
            ),
            link("Keys", summary.clone().with("partition", partition.partition)),
        ]
    };
    let labels = [
        "partition",
        "leader",
        "size",
        "records in",
        "read",
        "written",
        "summary",
    ];
    let table = Table::new(&labels, Markup::default())
        .numeric(2..5)
        .wide_only([1, 3, 4]);
    let skews = [
        traffic
            .write_skew
            .map(|skew| skew.sentence("the bytes that are written")),
        traffic.size_skew.map(|skew| skew.sentence("the size")),
    ];
    let sentences = skews
        .into_iter()
        .flatten()
        .map(|skew| paragraph(text(format::sentence(&skew) + ".")));
    Card::new("partitions", "Partitions")
        .note("the busiest first")
        .link("Most frequent keys", summary.clone())
        .around(sentences.chain([table.page(request.position("page"), &partitions, row)]))
}
