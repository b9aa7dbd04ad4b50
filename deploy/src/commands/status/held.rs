//! Transactions that readers of committed records wait for. Every transaction holds them up for a moment; only those
//! that do so for long are shown, and only one that hangs is wrong.

use std::time::Duration;

use host::{Clock as _, OsClock};
use serde::Serialize;
use wire::ApiKey;

use crate::cluster::ask::TopicView;
use crate::cluster::client::Client;
use crate::cluster::transactions::Brokers;
use crate::cluster::transactions::holds::{self, Hold, Holds, Partition};
use crate::cluster::transactions::verdict::{self, Verdict};
use crate::commands::transaction::ending::{Ending, release_command};
use crate::terminal::printable;
use crate::terminal::table::table;
use crate::terminal::times::spanned;

/// From which age on a transaction is shown. Kafka Streams commits every 100 ms, and gives up after 10 s.
const LONG_MS: i64 = 5000;

/// Where no coordinator tells an age, what still holds a partition after this time is shown. The time of a record will not do:
/// its producer may have copied it from an old one.
const LOOKED_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The first of many; the rest would push everything else off the screen.
const SHOWN: usize = 20;

/// What readers wait for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct HeldView {
    /// Those that hang first, then the oldest.
    pub open: Vec<Held>,
    /// Where the leader does not say who holds them up.
    pub unexplained: Vec<Unexplained>,
    /// When this was seen, in ms since 1970.
    pub seen_ms: i64,
}

/// A transaction in one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Held {
    #[serde(flatten)]
    hold: Hold,
    transactional_id: Option<String>,
    /// Its start; where no coordinator tells that, its last record.
    since_ms: Option<i64>,
    ends: Ending,
}

/// A partition that somebody holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Unexplained {
    #[serde(flatten)]
    at: Partition,
    start_offset: i64,
    why: String,
}

/// Asks the leaders of these topics; nothing where brokers cannot tell of transactions. Leaders that are missing or silent
/// are passed over: the rest of the status names them.
pub async fn find(client: &Client, topics: &[TopicView], patience: Duration) -> Option<HeldView> {
    client.version(ApiKey::DescribeProducers, 0)?;
    let access = client.access().to(vec![client.address().clone()]);
    let mut brokers = Brokers::connect(&access, patience).await.ok()?;
    let holds = holds::search(&mut brokers, topics).await;
    let unexplained = unexplained(&holds);
    let judged = verdict::on(&mut brokers, holds.found).await;
    let seen_ms = OsClock::new().wall().0;
    let mut view = HeldView {
        open: worth_showing(judged, seen_ms),
        unexplained,
        seen_ms,
    };
    if !view.unexplained.is_empty() || view.open.iter().any(Held::is_unsure) {
        tokio::time::sleep(LOOKED_AGAIN_AFTER).await;
        view.drop_passing(&holds::search(&mut brokers, topics).await);
    }
    Some(view)
}

fn unexplained(holds: &Holds) -> Vec<Unexplained> {
    let gaps = holds.gaps.iter();
    gaps.filter_map(|(at, gap)| {
        Some(Unexplained {
            start_offset: gap.held_from?,
            at: at.clone(),
            why: gap.why.clone(),
        })
    })
    .collect()
}

fn worth_showing(judged: Vec<(Hold, Verdict)>, now_ms: i64) -> Vec<Held> {
    let held = |(hold, verdict): (Hold, Verdict)| {
        let (transactional_id, since_ms, ends) = match verdict {
            Verdict::Known(known) => (Some(known.id.clone()), known.started_ms, Ending::of(&known)?),
            Verdict::Unsure(why) => (None, hold.last_written_ms, Ending::Unknown { why }),
            Verdict::Hanging(id) => {
                let command = release_command(&hold);
                (id, hold.last_written_ms, Ending::Nobody { command })
            }
        };
        Some(Held {
            hold,
            transactional_id,
            since_ms,
            ends,
        })
    };
    let is_old = |one: &Held| one.since_ms.is_none_or(|since| LONG_MS <= now_ms - since);
    let mut shown: Vec<Held> = judged.into_iter().filter_map(held).collect();
    shown.retain(|one| one.hangs() || is_old(one));
    shown.sort_by_key(|one| (!one.hangs(), one.since_ms));
    shown
}

impl Held {
    const fn hangs(&self) -> bool {
        matches!(self.ends, Ending::Nobody { .. })
    }

    const fn is_unsure(&self) -> bool {
        matches!(self.ends, Ending::Unknown { .. })
    }
}

impl HeldView {
    /// Of what has no sure age, keeps what is still there `later`.
    fn drop_passing(&mut self, later: &Holds) {
        (self.open).retain(|one| !one.is_unsure() || later.found.iter().any(|hold| hold.is_same(&one.hold)));
        let held_from = |at: &Partition| later.gaps.get(at)?.held_from;
        (self.unexplained).retain(|one| held_from(&one.at) == Some(one.start_offset));
    }

    /// What is wrong, one line each.
    pub fn troubles(&self) -> impl Iterator<Item = String> {
        self.open
            .iter()
            .filter(|one| one.hangs())
            .map(|Held { hold, .. }| {
                format!(
                    "{}: a transaction of producer {} hangs; `{}` ends it",
                    hold.at,
                    hold.producer_id,
                    release_command(hold)
                )
            })
    }

    /// For people; none where nobody waits.
    pub fn lines(&self) -> Vec<String> {
        let dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let row = |one: &Held| {
            vec![
                one.hold.at.to_string(),
                one.hold.start_offset.to_string(),
                one.hold.waiting.to_string(),
                one.hold.producer_id.to_string(),
                dash(one.transactional_id.as_deref().map(printable)),
                dash(one.since_ms.map(|since| spanned(self.seen_ms - since))),
                one.ends.words(self.seen_ms),
            ]
        };
        let rows: Vec<_> = self.open.iter().take(SHOWN).map(row).collect();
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
        let unexplained = |Unexplained {
                               at,
                               start_offset,
                               why,
                           }: &Unexplained| {
            format!("{at} from offset {start_offset}, by whom is unknown: {why}")
        };
        lines.extend(self.unexplained.iter().take(SHOWN).map(unexplained));
        let rest = self.open.len().saturating_sub(SHOWN) + self.unexplained.len().saturating_sub(SHOWN);
        lines.extend((0 < rest).then(|| format!("and {rest} more; --json shows all")));
        lines.extend(self.troubles().take(SHOWN));
        if lines.is_empty() {
            return lines;
        }
        let heading = [
            String::new(),
            "transactions that read_committed waits for:".to_owned(),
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
    use crate::cluster::transactions::verdict::examples::{billing, hold};

    fn seen(judged: Vec<(Hold, Verdict)>, seen_ms: i64) -> HeldView {
        HeldView {
            open: worth_showing(judged, seen_ms),
            unexplained: Vec::new(),
            seen_ms,
        }
    }

    #[test]
    fn a_short_transaction_is_not_shown() {
        let judged = vec![
            (hold(5), Verdict::Known(billing("Ongoing", &[0]))),
            (hold(6), Verdict::Unsure("moving".to_owned())),
        ];
        assert_eq!(seen(judged, 5999).lines(), [""; 0]);
    }

    #[test]
    fn a_long_transaction_is_shown_and_not_wrong() {
        let view = seen(vec![(hold(5), Verdict::Known(billing("Ongoing", &[0])))], 6000);
        assert_eq!(
            view.lines(),
            [
                "",
                "transactions that read_committed waits for:",
                "  partition  from offset  waiting  producer  transactional id  open for  ends",
                "  orders-0   5            3        7         billing           5 s       by its producer, or by its \
                 timeout at 1970-01-01T00:01:01Z (in 55 s)",
            ]
        );
        assert_eq!(view.troubles().count(), 0);
    }

    #[test]
    fn a_short_transaction_with_old_records_is_not_shown_to_who_may_not_see_its_id() {
        let hidden = |offset| (hold(offset), Verdict::Unsure("hidden".to_owned()));
        let mut view = seen(vec![hidden(5), hidden(6)], 900_000);
        view.drop_passing(&Holds {
            found: vec![hold(6), hold(9)],
            ..Default::default()
        });
        assert_eq!(
            Vec::from_iter(view.open.iter().map(|one| one.hold.start_offset)),
            [6]
        );
    }

    #[test]
    fn only_what_surely_hangs_is_wrong_however_young_it_is() {
        let unsure = seen(vec![(hold(5), Verdict::Unsure("moving".to_owned()))], 900_000);
        assert_eq!((unsure.open.len(), unsure.troubles().count()), (1, 0));
        assert_eq!(
            Vec::from_iter(seen(vec![(hold(5), Verdict::Hanging(None))], 2000).troubles()),
            [
                "orders-0: a transaction of producer 7 hangs; `millrace transaction abort --topic orders --partition 0 \
              --start-offset 5 --execute` ends it"
            ]
        );
    }
}
