//! `millrace transaction describe`: what its coordinator says of a transaction, and what its partitions say.

use host::{Clock as _, OsClock};
use serde::Serialize;

use super::ending::Ending;
use crate::cluster::transactions::Brokers;
use crate::cluster::transactions::holds::{self, Holds, Partition};
use crate::cluster::transactions::known::{self, Transaction};
use crate::outcome::Failure;
use crate::terminal::table::table;
use crate::terminal::times::{dated, spanned};
use crate::terminal::{Style, printable, say, say_json};

/// A transactional id and its transaction.
#[derive(Debug, Serialize)]
pub struct TransactionView {
    transactional_id: String,
    state: String,
    producer_id: i64,
    producer_epoch: i16,
    coordinator: String,
    /// Absent in a two-phase commit.
    timeout_ms: Option<i32>,
    open_since_ms: Option<i64>,
    ends: Option<Ending>,
    partitions: Vec<PartitionView>,
}

#[derive(Debug, Serialize)]
struct PartitionView {
    #[serde(flatten)]
    at: Partition,
    /// Absent before its first record, and after its marker.
    start_offset: Option<i64>,
    waiting: Option<i64>,
    /// Why its leader did not say.
    unknown: Option<String>,
}

/// Asks for each of these ids and shows.
///
/// # Errors
/// When an id does not exist, or cannot be asked for.
pub async fn run(brokers: &mut Brokers, ids: &[String], style: Style) -> Result<(), Failure> {
    let mut views = Vec::new();
    for id in ids {
        views.push(ask(brokers, id).await?.1);
    }
    let now_ms = OsClock::new().wall().0;
    match style {
        Style::Json => say_json(&views),
        Style::Text => (views.iter().flat_map(|view| lines(view, now_ms))).for_each(|line| say(&line)),
    }
    Ok(())
}

/// What the coordinator of an id says, and that together with what leaders say.
pub async fn ask(brokers: &mut Brokers, id: &str) -> Result<(Transaction, TransactionView), Failure> {
    let (known, coordinator) = known::by_id(&mut brokers.cluster, id).await?;
    let holds = holds::of(brokers, &known.partitions).await;
    let view = view(&known, coordinator, &holds);
    Ok((known, view))
}

fn view(known: &Transaction, coordinator: String, holds: &Holds) -> TransactionView {
    let partition = |at: &Partition| {
        let own = (holds.found.iter()).find(|hold| hold.producer_id == known.producer_id && hold.at == *at);
        PartitionView {
            at: at.clone(),
            start_offset: own.map(|hold| hold.start_offset),
            waiting: own.map(|hold| hold.waiting),
            unknown: holds.gaps.get(at).map(|gap| gap.why.clone()),
        }
    };
    TransactionView {
        transactional_id: known.id.clone(),
        state: known.state.clone(),
        producer_id: known.producer_id,
        producer_epoch: known.producer_epoch,
        coordinator,
        timeout_ms: (!known.is_two_phase()).then_some(known.timeout_ms),
        open_since_ms: known.open_since_ms(),
        ends: Ending::of(known),
        partitions: known.partitions.iter().map(partition).collect(),
    }
}

/// For people.
pub fn lines(view: &TransactionView, now_ms: i64) -> Vec<String> {
    let timeout = match view.timeout_ms {
        None => "no timeout".to_owned(),
        Some(millis) if millis % 1000 == 0 => format!("timeout {}", spanned(millis.into())),
        Some(millis) => format!("timeout {millis} ms"),
    };
    let mut lines = vec![format!(
        "{}  {}, producer {}, epoch {}, {timeout}, coordinator {}",
        printable(&view.transactional_id),
        view.state,
        view.producer_id,
        view.producer_epoch,
        view.coordinator
    )];
    let open = |since| format!("  open since {}, for {}", dated(since), spanned(now_ms - since));
    lines.extend(view.open_since_ms.map(open));
    lines.push(match &view.ends {
        Some(ending) => format!("  ends {}", ending.words(now_ms)),
        None => "  no transaction is open".to_owned(),
    });
    let row = |one: &PartitionView| {
        let absent = if one.unknown.is_some() { "unknown" } else { "-" };
        let number = |number: Option<i64>| number.map_or_else(|| absent.to_owned(), |it| it.to_string());
        vec![
            one.at.topic.clone(),
            one.at.partition.to_string(),
            number(one.start_offset),
            number(one.waiting),
        ]
    };
    let rows: Vec<_> = view.partitions.iter().map(row).collect();
    if !rows.is_empty() {
        let heading = ["topic", "partition", "start offset", "waiting"];
        lines.extend(table(&heading, &rows).iter().map(|line| format!("  {line}")));
    }
    let unknown = |one: &PartitionView| Some(format!("  {}: {}", one.at, one.unknown.as_ref()?));
    lines.extend(view.partitions.iter().filter_map(unknown));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::transactions::holds::{Gap, Hold};
    use crate::cluster::transactions::verdict::examples::{billing, hold};

    #[test]
    fn a_partition_shows_what_this_producer_holds_there_and_no_other() {
        let of_another = Hold {
            at: Partition::new("orders", 1),
            producer_id: 8,
            ..hold(2)
        };
        let (why, held_from) = ("no leader".to_owned(), None);
        let holds = Holds {
            found: vec![hold(5), of_another],
            gaps: [(Partition::new("orders", 2), Gap { why, held_from })].into(),
        };
        let view = view(&billing("Ongoing", &[0, 1, 2]), "host:9092".to_owned(), &holds);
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
