//! `millrace topic traffic`: who writes and reads a topic, and how its partitions compare.

use cli_client::advice;
use cli_client::connection_config::ConnectionConfig;
use cli_client::errors::check_failures;
use cli_client::fan_out::{BrokerFanOut, DETAILS_TIMEOUT};
use cli_client::traffic::{self, ClientTraffic, PartitionTraffic, TopicTraffic};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_bytes, or_dash, table};
use cli_io::terminal::times::format_duration;
use cli_io::terminal::{Style, print_result, shell_operand};

/// More rows of one table are only in the JSON.
const ROWS_MAX: usize = 50;
/// A partition with this multiple of the mean is worth a look at its keys.
const HOT_RATIO: f64 = 1.5;

/// Prints the traffic.
///
/// # Errors
/// Fails after printing it if a broker is missing from the sums.
pub async fn run(conn_config: &ConnectionConfig, topic: &str, style: Style) -> Result<(), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, DETAILS_TIMEOUT).await?;
    let traffic = traffic::describe(&mut brokers, topic).await?;
    print_result(style, &traffic, lines(&traffic));
    check_failures(&traffic.failures)
}

fn lines(traffic: &TopicTraffic) -> Vec<String> {
    let mut lines = vec![format!(
        "{}: rates are averages over the last {}",
        traffic.topic,
        format_duration(traffic.window_ms)
    )];
    match traffic.producers.as_ref().zip(traffic.consumers.as_ref()) {
        Some((producers, consumers)) => {
            lines.extend(client_lines("producer", producers));
            lines.extend(client_lines("consumer", consumers));
        }
        None => {
            lines.push("to see its clients, you need Read on the topic or Describe on the cluster".to_owned())
        }
    }
    lines.extend(partition_lines(&traffic.partitions));
    lines.extend(
        traffic
            .write_skew
            .map(|skew| skew.sentence("the bytes that are written")),
    );
    lines.extend(traffic.size_skew.map(|skew| skew.sentence("the size")));
    if let Some(hot) = traffic
        .write_skew
        .or(traffic.size_skew)
        .filter(|skew| skew.ratio >= HOT_RATIO)
    {
        lines.push(advice::complete(&format!(
            "next: `millrace topic analyze {} --partition {} --offset -100000` shows the most frequent keys of its last 100,000 records",
            shell_operand(&traffic.topic),
            hot.partition
        )));
    }
    lines
}

fn client_lines(role: &str, clients: &[ClientTraffic]) -> Vec<String> {
    if clients.is_empty() {
        return vec![String::new(), format!("the brokers have seen no {role}")];
    }
    let row = |client: &ClientTraffic| {
        let errors = match &client.last_error {
            Some(error) => format!(
                "{} ({:.1}/s, last {error})",
                client.errors, client.errors_per_second
            ),
            None => "0".to_owned(),
        };
        vec![
            client.name().to_owned(),
            client.principal.clone(),
            client.host.clone(),
            or_dash(client.records_per_second.map(|rate| format!("{rate:.1}"))),
            format_bytes(client.bytes_per_second as u64),
            format_bytes(client.bytes.unsigned_abs()),
            client.state(),
            errors,
        ]
    };
    let heading = [
        role,
        "principal",
        "host",
        "records/s",
        "bytes/s",
        "total",
        "state",
        "errors",
    ];
    section(&heading, clients.iter().map(row).collect())
}

fn partition_lines(partitions: &[PartitionTraffic]) -> Vec<String> {
    let mut partitions = partitions.to_vec();
    if partitions.len() > ROWS_MAX {
        partitions.sort_by(|one, other| other.bytes_in_per_second.total_cmp(&one.bytes_in_per_second));
    }
    let row = |partition: &PartitionTraffic| {
        vec![
            partition.partition.to_string(),
            or_dash(partition.leader),
            or_dash(partition.size_bytes.map(format_bytes)),
            format!("{:.1}", partition.records_in_per_second),
            format_bytes(partition.bytes_in_per_second as u64),
            format_bytes(partition.bytes_out_per_second as u64),
        ]
    };
    let heading = [
        "partition",
        "leader",
        "size",
        "records/s in",
        "bytes/s in",
        "bytes/s out",
    ];
    section(&heading, partitions.iter().map(row).collect())
}

fn section(heading: &[&str], mut rows: Vec<Vec<String>>) -> Vec<String> {
    let omitted = rows.len().saturating_sub(ROWS_MAX);
    rows.truncate(ROWS_MAX);
    let mut lines = vec![String::new()];
    lines.extend(table(heading, &rows));
    if omitted > 0 {
        lines.push(format!("and {omitted} that are less busy; --json lists them"));
    }
    lines
}
