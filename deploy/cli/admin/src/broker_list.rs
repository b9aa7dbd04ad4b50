//! `millrace broker list`.

use cli_client::broker_report::{self, ReportScope};
use cli_client::client::Client;
use cli_client::describe;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, or_dash, or_unknown, table};
use cli_io::terminal::{Style, eprint, print_json, print_lines};
use findings::snapshot::BrokerView;
use serde::Serialize;
use wire::messages::DescribeLogDirsRequest;

#[derive(Serialize)]
struct BrokerListing {
    id: i32,
    endpoint: String,
    rack: Option<String>,
    state: &'static str,
    #[serde(flatten)]
    details: Details,
}

/// The values that a broker reports only to callers with Describe on the cluster.
#[derive(Default, Serialize)]
struct Details {
    release: Option<String>,
    bytes: Option<u64>,
}

/// Lists the registered brokers, including those that are down.
///
/// # Errors
/// Fails if no broker responds.
pub async fn run(at: &BootstrapArgs, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(&at.conn_config()?, DETAILS_TIMEOUT).await?;
    let cluster = describe::describe_cluster(brokers.cluster.any()).await?;
    let mut responses = brokers.call_each(brokers.broker_ids(), query_details).await;
    for reason in responses.values().filter_map(|response| response.as_ref().err()) {
        eprint(&format!("warning: {reason}"));
    }
    let to_listing = |broker: BrokerView| {
        let details = responses.remove(&broker.id).and_then(Result::ok);
        let state = match details {
            _ if broker.fenced => "fenced",
            Some(_) => "up",
            None => "unresponsive",
        };
        BrokerListing {
            id: broker.id,
            endpoint: broker.endpoint,
            rack: broker.rack,
            state,
            details: details.unwrap_or_default(),
        }
    };
    let listings = cluster.brokers.into_iter().map(to_listing);
    match style {
        Style::Json => print_json(&Vec::from_iter(listings)),
        Style::Text => {
            let rows: Vec<_> = listings.map(row).collect();
            print_lines(table(
                &["broker", "endpoint", "rack", "state", "release", "size"],
                &rows,
            ));
        }
    }
    Ok(())
}

async fn query_details(_: i32, client: &mut Client) -> Result<Details, CliError> {
    let request = DescribeLogDirsRequest {
        topics: None,
        ..Default::default()
    };
    let dirs = client.call(5, &request).await?.1.results;
    let mut details = Details::default();
    if !dirs.is_empty() && dirs.iter().all(|dir| !dir.error_code.is_error()) {
        let logs = dirs
            .iter()
            .flat_map(|dir| &dir.topics)
            .flat_map(|topic| &topic.partitions);
        details.bytes = logs.map(|log| u64::try_from(log.partition_size).ok()).sum();
    }
    details.release = broker_report::fetch(client, ReportScope::Broker)
        .await
        .map(|report| report.release);
    Ok(details)
}

fn row(broker: BrokerListing) -> Vec<String> {
    vec![
        broker.id.to_string(),
        broker.endpoint,
        or_dash(broker.rack),
        broker.state.to_owned(),
        or_unknown(broker.details.release),
        or_unknown(broker.details.bytes.map(format_bytes)),
    ]
}
