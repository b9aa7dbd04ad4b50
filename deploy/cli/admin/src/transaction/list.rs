//! `millrace transaction list`: queries every coordinator for its transactional ids, and every leader for hanging
//! transactions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_client::client::Client;
use cli_client::coordinator::{COORDINATOR_TIMEOUT, TXN_STATE_TOPIC};
use cli_client::describe::{self, TopicView};
use cli_client::errors::check_failures;
use cli_client::fan_out::BrokerFanOut;
use cli_client::options::BootstrapArgs;
use cli_client::retry::{RETRY_BACKOFF, Retry};
use cli_client::transactions::coordinator_state::{self, TxnDescription};
use cli_client::transactions::hanging::{self, HangingStatus};
use cli_client::transactions::open::{self, OpenTransaction, TopicPartition};
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::terminal::list::join_first;
use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::times::format_duration;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use host::{Clock as _, OsClock};
use serde::Serialize;
use wire::messages::ListTransactionsRequest;

use super::outcome::{TransactionOutcome, abort_command};

/// The maximum number of partitions per line.
const LISTED_MAX: usize = 3;

/// Options of `transaction list`.
#[derive(Debug, Args)]
pub struct ListTransactionsArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    /// List only transactions in this state; may be repeated.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_enum,
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// List only hanging transactions, which no coordinator will end. Same as `--state Hanging`.
    #[arg(long, conflicts_with = "states")]
    hanging: bool,
    /// List only transactions that have been open at least this long, such as 30 or 15m.
    #[arg(long, value_name = "SPAN", value_parser = parse_duration)]
    older_than: Option<Duration>,
    /// List only this transactional id; 'billing-*' matches a prefix. May be repeated.
    #[arg(long = "id", value_name = "ID")]
    ids: Vec<String>,
}

/// Kafka's observable states, plus `Hanging` for transactions that no coordinator tracks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "verbatim")]
enum State {
    Empty,
    Ongoing,
    PrepareCommit,
    PrepareAbort,
    CompleteCommit,
    CompleteAbort,
    Hanging,
}

impl ListTransactionsArgs {
    fn states(&self) -> Vec<String> {
        let states = if self.hanging {
            &[State::Hanging][..]
        } else {
            &self.states
        };
        states.iter().map(|state| format!("{state:?}")).collect()
    }

    fn matches(&self, item: &TransactionListing) -> bool {
        let matches_id = |pattern: &String| {
            let Some(id) = &item.transactional_id else {
                return false;
            };
            (pattern.strip_suffix('*')).map_or(id == pattern, |prefix| id.starts_with(prefix))
        };
        let is_old_enough = |span: Duration| {
            (item.open_ms).is_some_and(|open| span <= Duration::from_millis(open.unsigned_abs()))
        };
        (self.ids.is_empty() || self.ids.iter().any(matches_id)) && self.older_than.is_none_or(is_old_enough)
    }
}

#[derive(Debug, Serialize)]
struct TransactionListing {
    transactional_id: Option<String>,
    state: String,
    producer_id: i64,
    producer_epoch: i32,
    coordinator: Option<i32>,
    /// For a hanging transaction, the time since its last record.
    open_ms: Option<i64>,
    partitions: BTreeSet<TopicPartition>,
    ends: Option<TransactionOutcome>,
    /// The leader's data about a hanging transaction.
    hanging: Option<OpenTransaction>,
}

/// Lists the transactions of all brokers.
///
/// # Errors
/// Fails after printing the results if they may be incomplete.
pub async fn run(
    brokers: &mut BrokerFanOut,
    args: &ListTransactionsArgs,
    style: Style,
) -> Result<(), CliError> {
    let topics = describe::describe_all_topics(brokers.cluster.any()).await?;
    let mut states = args.states();
    let is_all = states.is_empty();
    let hanging = format!("{:?}", State::Hanging);
    let wants_hanging = states.contains(&hanging);
    states.retain(|state| *state != hanging);
    let mut listed = Vec::new();
    let mut missing = Vec::new();
    if is_all || !states.is_empty() {
        listed = list_from_coordinators(brokers, &topics, states, &mut missing).await;
    }
    if wants_hanging {
        listed.extend(list_hanging(brokers, &topics, &mut missing).await);
    } else if is_all {
        // Only warn, so that a caller who may see only its own ids still gets a list.
        let mut unsearched = Vec::new();
        listed.extend(list_hanging(brokers, &topics, &mut unsearched).await);
        unsearched
            .iter()
            .for_each(|line| eprint(&format!("warning: {line}")));
    }
    let is_filtered = !is_all || args.older_than.is_some() || !args.ids.is_empty();
    listed.retain(|item| args.matches(item));
    match style {
        Style::Json => print_json(&listed),
        Style::Text if listed.is_empty() && !missing.is_empty() => {}
        Style::Text if listed.is_empty() && is_filtered => print("no matching transactions"),
        Style::Text if listed.is_empty() => print("no transactions"),
        Style::Text => print_lines(lines(&listed)),
    }
    check_failures(&missing)
}

async fn list_from_coordinators(
    brokers: &mut BrokerFanOut,
    topics: &[TopicView],
    state_filters: Vec<String>,
    missing: &mut Vec<String>,
) -> Vec<TransactionListing> {
    let own = topics.iter().filter(|topic| topic.name == TXN_STATE_TOPIC);
    let leaderless = own
        .flat_map(|topic| &topic.partitions)
        .filter(|item| item.leader.is_none());
    let leaderless: Vec<TopicPartition> = leaderless
        .map(|item| TopicPartition::new(TXN_STATE_TOPIC, item.partition))
        .collect();
    if !leaderless.is_empty() {
        let leaderless = format_partitions(&leaderless);
        missing.push(format!(
            "the list may be incomplete: no leader for {leaderless}; run `millrace status` for details"
        ));
    }
    let request = ListTransactionsRequest {
        state_filters,
        ..Default::default()
    };
    let send = async |_, client: &mut Client| {
        coordinator_state::list_on_broker(
            client,
            &request,
            Retry::every(RETRY_BACKOFF).with_timeout(COORDINATOR_TIMEOUT),
        )
        .await
    };
    let results = brokers.call_each(brokers.broker_ids(), send).await;
    let mut listed = Vec::new();
    let now_ms = OsClock::new().wall().0;
    for (broker, results) in results {
        match results {
            Ok(descriptions) => listed.extend(
                descriptions
                    .into_iter()
                    .map(|item| tracked_listing(item, broker, now_ms)),
            ),
            Err(reason) => missing.push(format!("the list may be incomplete: {reason}")),
        }
    }
    listed.sort_by(|item, other| item.transactional_id.cmp(&other.transactional_id));
    listed
}

async fn list_hanging(
    brokers: &mut BrokerFanOut,
    topics: &[TopicView],
    missing: &mut Vec<String>,
) -> Vec<TransactionListing> {
    let open_txns = open::find_blocking(brokers, topics).await;
    let mut by_reason: BTreeMap<String, BTreeSet<TopicPartition>> = BTreeMap::new();
    for (at, failure) in open_txns.failures {
        by_reason.entry(failure.reason).or_default().insert(at);
    }
    let checked = hanging::classify(brokers, open_txns.found).await;
    let mut listed = Vec::new();
    let now_ms = OsClock::new().wall().0;
    for (txn, status) in checked {
        match status {
            HangingStatus::Tracked(_) => {}
            HangingStatus::Hanging(id) => listed.push(hanging_listing(txn, id, now_ms)),
            HangingStatus::Undetermined(reason) => {
                by_reason.entry(reason).or_default().insert(txn.at);
            }
        }
    }
    let line = |(reason, at)| {
        format!(
            "cannot check {} for hanging transactions: {reason}",
            format_partitions(at)
        )
    };
    missing.extend(by_reason.iter().map(line));
    listed
}

fn tracked_listing(description: TxnDescription, broker: i32, now_ms: i64) -> TransactionListing {
    TransactionListing {
        open_ms: description.open_since_ms().map(|since| (now_ms - since).max(0)),
        ends: TransactionOutcome::from_description(&description),
        transactional_id: Some(description.id),
        state: description.state,
        producer_id: description.producer_id,
        producer_epoch: description.producer_epoch.into(),
        coordinator: Some(broker),
        partitions: description.partitions,
        hanging: None,
    }
}

fn hanging_listing(
    txn: OpenTransaction,
    transactional_id: Option<String>,
    now_ms: i64,
) -> TransactionListing {
    let command = abort_command(&txn);
    TransactionListing {
        transactional_id,
        state: format!("{:?}", State::Hanging),
        producer_id: txn.producer_id,
        producer_epoch: txn.producer_epoch,
        coordinator: None,
        open_ms: txn.last_written_ms.map(|since| (now_ms - since).max(0)),
        partitions: BTreeSet::from([txn.at.clone()]),
        ends: Some(TransactionOutcome::Nobody { command }),
        hanging: Some(txn),
    }
}

fn format_partitions<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> String {
    let names = join_first(partitions, LISTED_MAX);
    if names.is_empty() { "-".to_owned() } else { names }
}

fn lines(listed: &[TransactionListing]) -> Vec<String> {
    let row = |item: &TransactionListing| {
        vec![
            or_dash(item.transactional_id.as_ref()),
            item.state.clone(),
            item.producer_id.to_string(),
            or_dash(item.coordinator),
            or_dash(item.open_ms.map(format_duration)),
            format_partitions(&item.partitions),
        ]
    };
    let rows: Vec<_> = listed.iter().map(row).collect();
    let heading = [
        "transactional id",
        "state",
        "producer",
        "coordinator",
        "open for",
        "partitions",
    ];
    let mut lines = table(&heading, &rows);
    let hanging = listed.iter().filter_map(|item| item.hanging.as_ref());
    let commands: Vec<String> = hanging.map(|txn| format!("  {}", abort_command(txn))).collect();
    if !commands.is_empty() {
        lines.extend([
            String::new(),
            "No coordinator will complete a hanging transaction. To abort it, run:".to_owned(),
        ]);
    }
    lines.extend(commands);
    lines
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use cli_client::transactions::examples::{billing, open_txn};

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: ListTransactionsArgs,
    }

    fn args(line: &str) -> ListTransactionsArgs {
        Line::parse_from(line.split(' ')).args
    }

    #[test]
    fn state_filters_use_the_brokers_spelling() {
        assert_eq!(
            args("list --state ongoing,PREPAREABORT").states(),
            ["Ongoing", "PrepareAbort"]
        );
        assert_eq!(args("list --hanging").states(), ["Hanging"]);
    }

    #[test]
    fn id_filter_is_exact_unless_it_ends_in_a_star() {
        let item = tracked_listing(billing("Ongoing", &[0]), 1, 1000);
        let through =
            ["billing", "bill*", "bill", "b.*"].map(|id| args(&format!("list --id {id}")).matches(&item));
        assert_eq!(through, [true, true, false, false]);
    }

    #[test]
    fn older_than_excludes_completed_transactions() {
        let older = args("list --older-than 1m");
        assert!(older.matches(&tracked_listing(billing("Ongoing", &[0]), 1, 61_000)));
        assert!(!older.matches(&tracked_listing(billing("Ongoing", &[0]), 1, 60_999)));
        assert!(!older.matches(&tracked_listing(billing("CompleteCommit", &[]), 1, 61_000)));
    }

    #[test]
    fn hanging_transaction_is_listed_with_its_abort_command() {
        let listed = [
            tracked_listing(billing("Ongoing", &[1, 2, 3, 4]), 2, 9000),
            hanging_listing(open_txn(5), None, 9000),
        ];
        assert_eq!(
            lines(&listed),
            [
                "transactional id  state    producer  coordinator  open for  partitions",
                "billing           Ongoing  7         2            8 s       orders-1, orders-2, orders-3 and 1 more",
                "-                 Hanging  7         -            7 s       orders-0",
                "",
                "No coordinator will complete a hanging transaction. To abort it, run:",
                "  millrace transaction abort --topic orders --partition 0 --start-offset 5 --execute",
            ]
        );
    }
}
