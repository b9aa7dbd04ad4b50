//! `millrace transaction describe`: shows a transaction as seen by its coordinator and its partitions.

use cli_client::fan_out::BrokerFanOut;
use cli_client::transactions::coordinator_state::{self, TxnDescription};
use cli_client::transactions::open::{self, OpenTransactions, TopicPartition};
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::times::{format_duration, format_time};
use cli_io::terminal::{Style, escape_control, print_result};
use host::{Clock as _, OsClock};
use serde::Serialize;

use super::outcome::TransactionOutcome;

/// A transactional id and its transaction.
#[derive(Debug, Serialize)]
pub struct TransactionView {
    transactional_id: String,
    state: String,
    producer_id: i64,
    producer_epoch: i16,
    coordinator: String,
    /// `None` for a two-phase commit.
    timeout_ms: Option<i32>,
    open_since_ms: Option<i64>,
    ends: Option<TransactionOutcome>,
    partitions: Vec<TxnPartitionView>,
}

#[derive(Debug, Serialize)]
struct TxnPartitionView {
    #[serde(flatten)]
    at: TopicPartition,
    /// `None` before the first record and after the marker.
    start_offset: Option<i64>,
    waiting: Option<i64>,
    /// The reason why the leader could not be queried.
    unknown: Option<String>,
}

/// Describes and prints each transactional id.
///
/// # Errors
/// Fails if an id does not exist or cannot be queried.
pub async fn run(brokers: &mut BrokerFanOut, ids: &[String], style: Style) -> Result<(), CliError> {
    let mut views = Vec::new();
    for id in ids {
        views.push(describe_one(brokers, id).await?.1);
    }
    let now_ms = OsClock::new().wall().0;
    print_result(style, &views, views.iter().flat_map(|view| lines(view, now_ms)));
    Ok(())
}

/// Returns the coordinator's description, and a view that combines it with the leaders' data.
pub async fn describe_one(
    brokers: &mut BrokerFanOut,
    id: &str,
) -> Result<(TxnDescription, TransactionView), CliError> {
    let (description, coordinator) = coordinator_state::describe(&mut brokers.cluster, id).await?;
    let open_txns = open::find_in_partitions(brokers, &description.partitions).await;
    let view = view(&description, coordinator, &open_txns);
    Ok((description, view))
}

fn view(description: &TxnDescription, coordinator: String, open_txns: &OpenTransactions) -> TransactionView {
    let partition = |at: &TopicPartition| {
        let own =
            (open_txns.found.iter()).find(|txn| txn.producer_id == description.producer_id && txn.at == *at);
        TxnPartitionView {
            at: at.clone(),
            start_offset: own.map(|txn| txn.start_offset),
            waiting: own.map(|txn| txn.waiting),
            unknown: open_txns.failures.get(at).map(|failure| failure.reason.clone()),
        }
    };
    TransactionView {
        transactional_id: description.id.clone(),
        state: description.state.clone(),
        producer_id: description.producer_id,
        producer_epoch: description.producer_epoch,
        coordinator,
        timeout_ms: (!description.is_two_phase()).then_some(description.timeout_ms),
        open_since_ms: description.open_since_ms(),
        ends: TransactionOutcome::from_description(description),
        partitions: description.partitions.iter().map(partition).collect(),
    }
}

/// Formats a transaction as text lines.
pub fn lines(view: &TransactionView, now_ms: i64) -> Vec<String> {
    let timeout = match view.timeout_ms {
        None => "no timeout".to_owned(),
        Some(millis) if millis % 1000 == 0 => format!("timeout {}", format_duration(millis.into())),
        Some(millis) => format!("timeout {millis} ms"),
    };
    let mut lines = vec![format!(
        "{}  {}, producer {}, epoch {}, {timeout}, coordinator {}",
        escape_control(&view.transactional_id),
        view.state,
        view.producer_id,
        view.producer_epoch,
        view.coordinator
    )];
    let open = |since| {
        format!(
            "  open since {}, for {}",
            format_time(since),
            format_duration(now_ms - since)
        )
    };
    lines.extend(view.open_since_ms.map(open));
    lines.push(match &view.ends {
        Some(outcome) => format!("  ends {}", outcome.describe(now_ms)),
        None => "  no transaction is open".to_owned(),
    });
    let row = |item: &TxnPartitionView| {
        let absent = if item.unknown.is_some() { "unknown" } else { "-" };
        let number =
            |number: Option<i64>| number.map_or_else(|| absent.to_owned(), |number| number.to_string());
        vec![
            item.at.topic.clone(),
            item.at.partition.to_string(),
            number(item.start_offset),
            number(item.waiting),
        ]
    };
    let rows: Vec<_> = view.partitions.iter().map(row).collect();
    if !rows.is_empty() {
        let heading = ["topic", "partition", "start offset", "waiting"];
        lines.extend(table(&heading, &rows).iter().map(|line| format!("  {line}")));
    }
    let unknown = |item: &TxnPartitionView| Some(format!("  {}: {}", item.at, item.unknown.as_ref()?));
    lines.extend(view.partitions.iter().filter_map(unknown));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::transactions::examples::{billing, open_txn};
    use cli_client::transactions::open::{LookupFailure, OpenTransaction};

    #[test]
    fn partition_rows_show_only_this_producers_transaction() {
        let of_another = OpenTransaction {
            at: TopicPartition::new("orders", 1),
            producer_id: 8,
            ..open_txn(2)
        };
        let (reason, held_from) = ("no leader".to_owned(), None);
        let open_txns = OpenTransactions {
            found: vec![open_txn(5), of_another],
            failures: [(
                TopicPartition::new("orders", 2),
                LookupFailure {
                    reason,
                    blocked_from: held_from,
                },
            )]
            .into(),
        };
        let view = view(
            &billing("Ongoing", &[0, 1, 2]),
            "host:9092".to_owned(),
            &open_txns,
        );
        assert_eq!(
            lines(&view, 11_000),
            [
                "billing  Ongoing, producer 7, epoch 0, timeout 1 min 0 s, coordinator host:9092",
                "  open since 1970-01-01T00:00:01Z, for 10 s",
                "  ends by its producer, or by its timeout at 1970-01-01T00:01:01Z (in 50 s)",
                "  topic   partition  start offset  waiting",
                "  orders  0          5             3",
                "  orders  1          -             -",
                "  orders  2          unknown       unknown",
                "  orders-2: no leader",
            ]
        );
    }
}
