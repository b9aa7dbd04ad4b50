//! The open transactions, and the records and groups that wait for them.

use cli_admin::status::transactions::{BlockingTransaction, LONG_RUNNING_MS};
use cli_admin::transaction::outcome::TransactionOutcome;
use cli_client::transactions::open::OpenTransaction;
use cli_io::terminal::times::format_duration;
use metadata::security::{Operation, ResourceType};

use super::findings::freshness;
use super::lag::visible_groups;
use crate::monitor::groups::GroupPartition;
use crate::request::{ClusterView, PageRequest};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, code, link, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

const GROUPS_MAX: usize = 5;

/// Shows the transactions that `millrace status` shows.
pub fn show(request: &PageRequest) -> Result<Page, PageError> {
    let view = request.view()?;
    let page =
        Page::live("/transactions", "Transactions").with(freshness("the transactions", &view.state.status));
    let Some(status) = &view.state.status.value else {
        return Ok(page);
    };
    let Some(found) = &status.transactions else {
        return Ok(page.with([notice(
            Tone::Bad,
            "No broker reports the transactions. The overview shows what is down.",
        )]));
    };
    // DescribeProducers needs the Read permission.
    let may_read = |topic: &str| view.access.allows(Operation::Read, ResourceType::Topic, topic);
    let open: Vec<_> = found
        .open
        .iter()
        .filter(|transaction| may_read(&transaction.hold.at.topic))
        .collect();
    let unexplained = found
        .unexplained
        .iter()
        .filter(|hold| may_read(&hold.at.topic))
        .take(GROUPS_MAX)
        .map(|hold| {
            notice(
                Tone::Warning,
                &format!(
                    "{} is blocked from offset {} by an unknown producer: {}",
                    hold.at, hold.start_offset, hold.why
                ),
            )
        });
    let labels = [
        "transactional ID",
        "partition",
        "from offset",
        "records waiting",
        "open for",
        "groups waiting",
        "ends",
    ];
    let table = Table::new(&labels, text("No transaction holds up read_committed consumers.")).numeric(2..5);
    let note = format!(
        "open for {} or more, or hanging",
        format_duration(LONG_RUNNING_MS)
    );
    let table = table.page(request.position("page"), &open, |transaction| {
        row(&view, transaction)
    });
    Ok(page
        .with(unexplained)
        .with([Card::new("transactions", "Open transactions")
            .note(&note)
            .around([table])]))
}

/// Returns true if a group has read up to the first record of a transaction. A group that has read further does not use
/// `read_committed`.
pub fn is_blocked(partition: &GroupPartition, transaction: &OpenTransaction) -> bool {
    // A consumer may commit the offset of a transaction marker, which is not a record.
    let at_start = transaction.start_offset - 1..=transaction.start_offset;
    (&partition.view.topic, partition.view.partition) == (&transaction.at.topic, transaction.at.partition)
        && partition
            .view
            .committed
            .is_some_and(|offset| at_start.contains(&offset))
}

fn row(view: &ClusterView<'_>, it: &BlockingTransaction) -> Vec<Markup> {
    let open = &it.hold;
    let id = it.transactional_id.as_ref().filter(|id| {
        view.access
            .allows(Operation::Describe, ResourceType::TransactionalId, id)
    });
    let waiting = visible_groups(view).filter(|(_, group)| {
        group
            .partitions
            .iter()
            .any(|partition| is_blocked(partition, open))
    });
    let ends = match &it.ends {
        TransactionOutcome::Nobody { command } => {
            [badge(Tone::Bad, "hanging"), text("Abort it with"), code(command)]
                .into_iter()
                .collect()
        }
        other => text(other.describe(view.now_ms)),
    };
    vec![
        id.map_or_else(|| muted(&format!("producer {}", open.producer_id)), text),
        link(open.at.to_string(), Href::topic(&open.at.topic)),
        link(
            format::count(open.start_offset),
            Href::records_at(&open.at.topic, open.at.partition, open.start_offset),
        ),
        text(format::count(open.waiting)),
        or_dash(it.since_ms.map(|since| format_duration(view.now_ms - since))),
        waiting
            .take(GROUPS_MAX)
            .map(|(name, _)| link(name, Href::group(name)))
            .collect(),
        ends,
    ]
}
