//! Finds transactions that block `read_committed` consumers. Every transaction blocks them briefly, so only
//! long-running ones are shown, and only hanging ones are problems.

use std::time::Duration;

use cli_client::client::Client;
use cli_client::describe::TopicView;
use cli_client::fan_out::BrokerFanOut;
use cli_client::transactions::hanging::{self, HangingStatus};
use cli_client::transactions::open::{self, OpenTransaction, OpenTransactions, TopicPartition};
use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::times::format_duration;
use findings::snapshot::{self, HangingTransaction};
use host::{Clock as _, OsClock};
use serde::Serialize;
use wire::ApiKey;

use crate::transaction::outcome::{TransactionOutcome, abort_command};

/// The age from which a transaction is shown. Kafka Streams commits every 100 ms and times out after 10 s.
pub const LONG_RUNNING_MS: i64 = 5000;

/// If no coordinator reports an age, a transaction is shown if it is still open after this delay. Record timestamps are
/// unreliable, because a producer may copy them from old records.
const RECHECK_DELAY: Duration = Duration::from_secs(1);

/// Only the first entries are listed, so that they do not push the rest of the status off the screen.
const SHOWN_MAX: usize = 20;

/// The transactions that block consumers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct BlockingTransactionsView {
    /// Hanging transactions first, then the oldest.
    pub open: Vec<BlockingTransaction>,
    /// Blocked partitions whose leader did not identify the producer.
    pub unexplained: Vec<BlockedPartition>,
    /// The time of the observation, in ms since 1970.
    pub seen_ms: i64,
}

/// A transaction in one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BlockingTransaction {
    #[serde(flatten)]
    pub hold: OpenTransaction,
    pub transactional_id: Option<String>,
    /// The start time or, if no coordinator reports it, the timestamp of the last record.
    pub since_ms: Option<i64>,
    pub ends: TransactionOutcome,
}

/// A partition that an unknown transaction blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BlockedPartition {
    #[serde(flatten)]
    pub at: TopicPartition,
    pub start_offset: i64,
    pub why: String,
}

/// Queries the leaders of these topics. Returns `None` if the brokers do not support DescribeProducers. Skips missing
/// and unresponsive leaders, which the rest of the status reports.
pub async fn find(
    client: &Client,
    topics: &[TopicView],
    timeout: Duration,
) -> Option<BlockingTransactionsView> {
    client.usable_version(ApiKey::DescribeProducers, 0)?;
    let conn_config = client.conn_config().with_brokers(vec![client.address().clone()]);
    let mut brokers = BrokerFanOut::connect(&conn_config, timeout).await.ok()?;
    let open_txns = open::find_blocking(&mut brokers, topics).await;
    let unexplained = blocked_partitions(&open_txns);
    let checked = hanging::classify(&mut brokers, open_txns.found).await;
    let seen_ms = OsClock::new().wall().0;
    let mut view = BlockingTransactionsView {
        open: long_running_or_hanging(checked, seen_ms),
        unexplained,
        seen_ms,
    };
    if !view.unexplained.is_empty() || view.open.iter().any(BlockingTransaction::is_undetermined) {
        tokio::time::sleep(RECHECK_DELAY).await;
        view.drop_transient(&open::find_blocking(&mut brokers, topics).await);
    }
    Some(view)
}

fn blocked_partitions(open_txns: &OpenTransactions) -> Vec<BlockedPartition> {
    let failures = open_txns.failures.iter();
    failures
        .filter_map(|(at, failure)| {
            Some(BlockedPartition {
                start_offset: failure.blocked_from?,
                at: at.clone(),
                why: failure.reason.clone(),
            })
        })
        .collect()
}

fn long_running_or_hanging(
    checked: Vec<(OpenTransaction, HangingStatus)>,
    now_ms: i64,
) -> Vec<BlockingTransaction> {
    let blocking = |(txn, status): (OpenTransaction, HangingStatus)| {
        let (transactional_id, since_ms, ends) = match status {
            HangingStatus::Tracked(known) => (
                Some(known.id.clone()),
                known.started_ms,
                TransactionOutcome::from_description(&known)?,
            ),
            HangingStatus::Undetermined(reason) => (
                None,
                txn.last_written_ms,
                TransactionOutcome::Unknown { why: reason },
            ),
            HangingStatus::Hanging(id) => {
                let command = abort_command(&txn);
                (id, txn.last_written_ms, TransactionOutcome::Nobody { command })
            }
        };
        Some(BlockingTransaction {
            hold: txn,
            transactional_id,
            since_ms,
            ends,
        })
    };
    let is_old = |item: &BlockingTransaction| {
        item.since_ms
            .is_none_or(|since| now_ms - since >= LONG_RUNNING_MS)
    };
    let mut displayed: Vec<BlockingTransaction> = checked.into_iter().filter_map(blocking).collect();
    displayed.retain(|item| item.is_hanging() || is_old(item));
    displayed.sort_by_key(|item| (!item.is_hanging(), item.since_ms));
    displayed
}

impl BlockingTransaction {
    /// Returns true if no coordinator will end it.
    pub const fn is_hanging(&self) -> bool {
        matches!(self.ends, TransactionOutcome::Nobody { .. })
    }

    const fn is_undetermined(&self) -> bool {
        matches!(self.ends, TransactionOutcome::Unknown { .. })
    }
}

impl BlockingTransactionsView {
    /// Drops entries of unknown age that are no longer present in `later`.
    fn drop_transient(&mut self, later: &OpenTransactions) {
        (self.open)
            .retain(|item| !item.is_undetermined() || later.found.iter().any(|txn| txn.is_same(&item.hold)));
        let blocked_from = |at: &TopicPartition| later.failures.get(at)?.blocked_from;
        (self.unexplained).retain(|item| blocked_from(&item.at) == Some(item.start_offset));
    }

    /// Returns the transactions that no coordinator will end.
    pub fn hanging(&self) -> Vec<HangingTransaction> {
        let hanging = self.open.iter().filter(|item| item.is_hanging());
        let convert = |BlockingTransaction { hold, .. }: &BlockingTransaction| HangingTransaction {
            topic: hold.at.topic.clone(),
            partition: hold.at.partition,
            producer_id: hold.producer_id,
            start_offset: hold.start_offset,
            last_written_ms: hold.last_written_ms,
            abort_command: abort_command(hold),
        };
        hanging.map(convert).collect()
    }

    /// Returns the others, as the rules take them.
    pub fn ending(&self) -> Vec<snapshot::OpenTransaction> {
        let ending = self.open.iter().filter(|item| !item.is_hanging());
        let convert = |item: &BlockingTransaction| snapshot::OpenTransaction {
            topic: item.hold.at.topic.clone(),
            partition: item.hold.at.partition,
            start_offset: item.hold.start_offset,
            since_ms: item.since_ms,
            ends: item.ends.describe(self.seen_ms),
        };
        ending.map(convert).collect()
    }

    /// Returns the text lines, or none if nothing is blocked.
    pub fn lines(&self) -> Vec<String> {
        let row = |item: &BlockingTransaction| {
            vec![
                item.hold.at.to_string(),
                item.hold.start_offset.to_string(),
                item.hold.waiting.to_string(),
                item.hold.producer_id.to_string(),
                or_dash(item.transactional_id.as_ref()),
                or_dash(item.since_ms.map(|since| format_duration(self.seen_ms - since))),
                item.ends.describe(self.seen_ms),
            ]
        };
        let rows: Vec<_> = self.open.iter().take(SHOWN_MAX).map(row).collect();
        let heading = [
            "partition",
            "from offset",
            "waiting",
            "producer",
            "transactional id",
            "open for",
            "ends",
        ];
        let mut lines = if rows.is_empty() {
            Vec::new()
        } else {
            table(&heading, &rows)
        };
        let unexplained = |BlockedPartition {
                               at,
                               start_offset,
                               why: reason,
                           }: &BlockedPartition| {
            format!("{at} is blocked from offset {start_offset} by an unknown producer: {reason}")
        };
        lines.extend(self.unexplained.iter().take(SHOWN_MAX).map(unexplained));
        let rest =
            self.open.len().saturating_sub(SHOWN_MAX) + self.unexplained.len().saturating_sub(SHOWN_MAX);
        lines.extend((rest > 0).then(|| format!("and {rest} more; --json shows all")));
        if lines.is_empty() {
            return lines;
        }
        let heading = [
            String::new(),
            "transactions blocking read_committed consumers:".to_owned(),
        ];
        (heading
            .into_iter()
            .chain(lines.iter().map(|line| format!("  {line}"))))
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_client::transactions::examples::{billing, open_txn};

    fn seen(checked: Vec<(OpenTransaction, HangingStatus)>, seen_ms: i64) -> BlockingTransactionsView {
        BlockingTransactionsView {
            open: long_running_or_hanging(checked, seen_ms),
            unexplained: Vec::new(),
            seen_ms,
        }
    }

    #[test]
    fn a_short_transaction_is_not_shown() {
        let checked = vec![
            (open_txn(5), HangingStatus::Tracked(billing("Ongoing", &[0]))),
            (open_txn(6), HangingStatus::Undetermined("moving".to_owned())),
        ];
        assert_eq!(seen(checked, 5999).lines(), [""; 0]);
    }

    #[test]
    fn long_transaction_is_shown_but_is_not_a_problem() {
        let view = seen(
            vec![(open_txn(5), HangingStatus::Tracked(billing("Ongoing", &[0])))],
            6000,
        );
        assert_eq!(
            view.lines(),
            [
                "",
                "transactions blocking read_committed consumers:",
                "  partition  from offset  waiting  producer  transactional id  open for  ends",
                "  orders-0   5            3        7         billing           5 s       by its producer, or by its \
                 timeout at 1970-01-01T00:01:01Z (in 55 s)",
            ]
        );
        assert_eq!(view.hanging().len(), 0);
    }

    #[test]
    fn short_transaction_with_old_timestamps_is_dropped_on_recheck() {
        let hidden = |offset| (open_txn(offset), HangingStatus::Undetermined("hidden".to_owned()));
        let mut view = seen(vec![hidden(5), hidden(6)], 900_000);
        view.drop_transient(&OpenTransactions {
            found: vec![open_txn(6), open_txn(9)],
            ..Default::default()
        });
        assert_eq!(
            Vec::from_iter(view.open.iter().map(|item| item.hold.start_offset)),
            [6]
        );
    }

    #[test]
    fn only_confirmed_hanging_transactions_are_problems() {
        let unsure = seen(
            vec![(open_txn(5), HangingStatus::Undetermined("moving".to_owned()))],
            900_000,
        );
        assert_eq!((unsure.open.len(), unsure.hanging().len()), (1, 0));
        let view = seen(vec![(open_txn(5), HangingStatus::Hanging(None))], 2000);
        assert_eq!(
            Vec::from_iter(view.hanging().into_iter().map(|hanging| hanging.abort_command)),
            ["millrace transaction abort --topic orders --partition 0 --start-offset 5 --execute"]
        );
    }
}
