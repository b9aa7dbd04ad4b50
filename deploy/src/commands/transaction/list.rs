//! `millrace transaction list`: every broker is asked for the ids that it keeps, and every leader for what nobody keeps.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::{Args, ValueEnum};
use host::{Clock as _, OsClock};
use serde::Serialize;
use wire::messages::ListTransactionsRequest;

use super::ending::{Ending, release_command};
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::ask::{self, TopicView};
use crate::cluster::client::Client;
use crate::cluster::coordinator::{LIMIT, TRANSACTIONS};
use crate::cluster::transactions::Brokers;
use crate::cluster::transactions::holds::{self, Hold, Partition};
use crate::cluster::transactions::known::{self, Transaction};
use crate::cluster::transactions::verdict::{self, Verdict};
use crate::commands::options::Bootstrap;
use crate::outcome::Failure;
use crate::terminal::table::table;
use crate::terminal::times::spanned;
use crate::terminal::{Style, printable, say, say_json, tell};
use crate::typed::seconds;

/// How many partitions a line names.
const NAMED: usize = 3;

/// Options of `transaction list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    pub at: Bootstrap,
    /// Only those in this state; may be repeated.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_enum,
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only those that nobody will end: the same as `--state Hanging`.
    #[arg(long, conflicts_with = "states")]
    hanging: bool,
    /// Only those that have been open for so long, such as 30 or 15m.
    #[arg(long, value_name = "SPAN", value_parser = seconds)]
    older_than: Option<Duration>,
    /// Only this transactional id; 'billing-*' is all that begin so. May be repeated.
    #[arg(long = "id", value_name = "ID")]
    ids: Vec<String>,
}

/// Kafka's states that can be met, and ours for what no coordinator has.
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

impl ListArgs {
    fn states(&self) -> Vec<String> {
        let states = if self.hanging {
            &[State::Hanging][..]
        } else {
            &self.states
        };
        states.iter().map(|state| format!("{state:?}")).collect()
    }

    fn lets_through(&self, one: &Listed) -> bool {
        let fits = |pattern: &String| {
            let Some(id) = &one.transactional_id else {
                return false;
            };
            (pattern.strip_suffix('*')).map_or(id == pattern, |beginning| id.starts_with(beginning))
        };
        let is_as_old = |span: Duration| {
            (one.open_ms).is_some_and(|open| span <= Duration::from_millis(open.unsigned_abs()))
        };
        (self.ids.is_empty() || self.ids.iter().any(fits)) && self.older_than.is_none_or(is_as_old)
    }
}

#[derive(Debug, Serialize)]
struct Listed {
    transactional_id: Option<String>,
    state: String,
    producer_id: i64,
    producer_epoch: i32,
    coordinator: Option<i32>,
    /// Of one that hangs: since its last record.
    open_ms: Option<i64>,
    partitions: BTreeSet<Partition>,
    ends: Option<Ending>,
    /// What its leader says of one that hangs.
    hanging: Option<Hold>,
}

/// Asks all brokers and shows.
///
/// # Errors
/// When something that was asked for may be missing; after what was found is shown.
pub async fn run(brokers: &mut Brokers, args: &ListArgs, style: Style) -> Result<(), Failure> {
    let topics = ask::all_topics(brokers.cluster.any()).await?;
    let mut states = args.states();
    let (is_all, hanging) = (states.is_empty(), format!("{:?}", State::Hanging));
    let wants_hanging = states.contains(&hanging);
    states.retain(|state| *state != hanging);
    let (mut listed, mut missing) = (Vec::new(), Vec::new());
    if is_all || !states.is_empty() {
        listed = of_coordinators(brokers, &topics, states, &mut missing).await;
    }
    if wants_hanging {
        listed.extend(of_nobody(brokers, &topics, &mut missing).await);
    } else if is_all {
        // Who may only see his own ids still gets his list.
        let mut unsearched = Vec::new();
        listed.extend(of_nobody(brokers, &topics, &mut unsearched).await);
        unsearched
            .iter()
            .for_each(|line| tell(&format!("warning: {line}")));
    }
    let is_filtered = !is_all || args.older_than.is_some() || !args.ids.is_empty();
    listed.retain(|one| args.lets_through(one));
    match style {
        Style::Json => say_json(&listed),
        Style::Text if listed.is_empty() && !missing.is_empty() => {}
        Style::Text if listed.is_empty() && is_filtered => say("no such transactions"),
        Style::Text if listed.is_empty() => say("no transactions"),
        Style::Text => lines(&listed).iter().for_each(|line| say(line)),
    }
    match missing.is_empty() {
        true => Ok(()),
        false => Err(Failure::Refused(missing.join("\n"))),
    }
}

async fn of_coordinators(
    brokers: &mut Brokers,
    topics: &[TopicView],
    state_filters: Vec<String>,
    missing: &mut Vec<String>,
) -> Vec<Listed> {
    let own = topics.iter().filter(|topic| topic.name == TRANSACTIONS);
    let unled = own
        .flat_map(|topic| &topic.partitions)
        .filter(|one| one.leader.is_none());
    let unled: Vec<Partition> = unled
        .map(|one| Partition::new(TRANSACTIONS, one.partition))
        .collect();
    if !unled.is_empty() {
        let unled = named(&unled);
        missing.push(format!(
            "ids may be missing: nobody leads {unled}; `millrace status` shows more"
        ));
    }
    let question = ListTransactionsRequest {
        state_filters,
        ..Default::default()
    };
    let ask = async |_, client: &mut Client| {
        known::of_broker(client, &question, Again::every(PAUSE).within(LIMIT)).await
    };
    let told = brokers.each(brokers.all(), ask).await;
    let (mut listed, now_ms) = (Vec::new(), OsClock::new().wall().0);
    for (broker, told) in told {
        match told {
            Ok(known) => listed.extend(known.into_iter().map(|one| kept(one, broker, now_ms))),
            Err(why) => missing.push(format!("ids may be missing: {why}")),
        }
    }
    listed.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
    listed
}

async fn of_nobody(brokers: &mut Brokers, topics: &[TopicView], missing: &mut Vec<String>) -> Vec<Listed> {
    let holds = holds::search(brokers, topics).await;
    let mut by_reason: BTreeMap<String, BTreeSet<Partition>> = BTreeMap::new();
    for (at, gap) in holds.gaps {
        by_reason.entry(gap.why).or_default().insert(at);
    }
    let judged = verdict::on(brokers, holds.found).await;
    let (mut listed, now_ms) = (Vec::new(), OsClock::new().wall().0);
    for (hold, verdict) in judged {
        match verdict {
            Verdict::Known(_) => {}
            Verdict::Hanging(id) => listed.push(hanging(hold, id, now_ms)),
            Verdict::Unsure(why) => drop(by_reason.entry(why).or_default().insert(hold.at)),
        }
    }
    let line = |(why, at)| format!("whether a transaction hangs in {} is unknown: {why}", named(at));
    missing.extend(by_reason.iter().map(line));
    listed
}

fn kept(known: Transaction, broker: i32, now_ms: i64) -> Listed {
    Listed {
        open_ms: known.open_since_ms().map(|since| (now_ms - since).max(0)),
        ends: Ending::of(&known),
        transactional_id: Some(known.id),
        state: known.state,
        producer_id: known.producer_id,
        producer_epoch: known.producer_epoch.into(),
        coordinator: Some(broker),
        partitions: known.partitions,
        hanging: None,
    }
}

fn hanging(hold: Hold, transactional_id: Option<String>, now_ms: i64) -> Listed {
    let command = release_command(&hold);
    Listed {
        transactional_id,
        state: format!("{:?}", State::Hanging),
        producer_id: hold.producer_id,
        producer_epoch: hold.producer_epoch,
        coordinator: None,
        open_ms: hold.last_written_ms.map(|since| (now_ms - since).max(0)),
        partitions: BTreeSet::from([hold.at.clone()]),
        ends: Some(Ending::Nobody { command }),
        hanging: Some(hold),
    }
}

fn named<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> String {
    let mut partitions = partitions.into_iter();
    let first: Vec<String> = partitions.by_ref().take(NAMED).map(ToString::to_string).collect();
    match partitions.count() {
        0 if first.is_empty() => "-".to_owned(),
        0 => first.join(", "),
        rest => format!("{} and {rest} more", first.join(", ")),
    }
}

fn lines(listed: &[Listed]) -> Vec<String> {
    let dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    let row = |one: &Listed| {
        vec![
            dash(one.transactional_id.as_deref().map(printable)),
            one.state.clone(),
            one.producer_id.to_string(),
            dash(one.coordinator.map(|broker| broker.to_string())),
            dash(one.open_ms.map(spanned)),
            named(&one.partitions),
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
    let hanging = listed.iter().filter_map(|one| one.hanging.as_ref());
    let commands: Vec<String> = hanging
        .map(|hold| format!("  {}", release_command(hold)))
        .collect();
    if !commands.is_empty() {
        lines.extend([
            String::new(),
            "No coordinator will end what hangs. To abort it:".to_owned(),
        ]);
    }
    lines.extend(commands);
    lines
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::cluster::transactions::verdict::examples::{billing, hold};

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: ListArgs,
    }

    fn args(line: &str) -> ListArgs {
        Line::parse_from(line.split(' ')).args
    }

    #[test]
    fn states_are_asked_for_as_brokers_spell_them() {
        assert_eq!(
            args("list --state ongoing,PREPAREABORT").states(),
            ["Ongoing", "PrepareAbort"]
        );
        assert_eq!(args("list --hanging").states(), ["Hanging"]);
    }

    #[test]
    fn an_id_is_whole_unless_it_ends_in_a_star() {
        let one = kept(billing("Ongoing", &[0]), 1, 1000);
        let through =
            ["billing", "bill*", "bill", "b.*"].map(|id| args(&format!("list --id {id}")).lets_through(&one));
        assert_eq!(through, [true, true, false, false]);
    }

    #[test]
    fn what_has_ended_has_no_age() {
        let older = args("list --older-than 1m");
        assert!(older.lets_through(&kept(billing("Ongoing", &[0]), 1, 61_000)));
        assert!(!older.lets_through(&kept(billing("Ongoing", &[0]), 1, 60_999)));
        assert!(!older.lets_through(&kept(billing("CompleteCommit", &[]), 1, 61_000)));
    }

    #[test]
    fn what_hangs_is_listed_with_the_command_that_ends_it() {
        let listed = [
            kept(billing("Ongoing", &[1, 2, 3, 4]), 2, 9000),
            hanging(hold(5), None, 9000),
        ];
        assert_eq!(
            lines(&listed),
            [
                "transactional id  state    producer  coordinator  open for  partitions",
                "billing           Ongoing  7         2            8 s       orders-1, orders-2, orders-3 and 1 more",
                "-                 Hanging  7         -            7 s       orders-0",
                "",
                "No coordinator will end what hangs. To abort it:",
                "  millrace transaction abort --topic orders --partition 0 --start-offset 5 --execute",
            ]
        );
    }
}
