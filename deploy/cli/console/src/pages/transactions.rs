//! The open transactions, and the records and groups that wait for them.

use cli_admin::status::transactions::{BlockingTransaction, LONG_RUNNING_MS};
use cli_admin::transaction::outcome::TransactionOutcome;

use cli_io::terminal::times::format_duration;
use metadata::security::{Operation, ResourceType};

use super::findings::freshness;
use super::lag::{offset_link, visible_groups};

use crate::request::{ClusterView, PageRequest};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, Tone, badge, code, link, muted, or_dash, text};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

/// The next step for a transaction that blocks consumers.
pub const NEXT_STEP: &str = "end the transaction; `millrace transaction list` shows its producer";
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

/// Says what a transaction blocks, and how it ends.
pub fn blocking_sentence(transaction: &BlockingTransaction, now_ms: i64) -> String {
    format!(
        "{}: read_committed consumers cannot pass offset {}, where a transaction is open; it ends {}",
        transaction.hold.at,
        transaction.hold.start_offset,
        transaction.ends.describe(now_ms)
    )
}

fn row(view: &ClusterView<'_>, it: &BlockingTransaction) -> Vec<Markup> {
    let open = &it.hold;
    let id = it.transactional_id.as_ref().filter(|id| {
        view.access
            .allows(Operation::Describe, ResourceType::TransactionalId, id)
    });
    let waiting = visible_groups(view).filter(|(_, group)| {
        group
            .partition(&open.at.topic, open.at.partition)
            .is_some_and(|partition| partition.waits_at(open.start_offset))
    });
    let ends = match &it.ends {
        TransactionOutcome::Nobody { command } => {
            Markup::from_iter([badge(Tone::Bad, "hanging"), text("Abort it with"), code(command)])
        }
        other => text(other.describe(view.now_ms)),
    };
    vec![
        id.map_or_else(|| muted(&format!("producer {}", open.producer_id)), text),
        link(open.at.to_string(), Href::topic(&open.at.topic)),
        offset_link(&open.at.topic, open.at.partition, open.start_offset),
        text(format::count(open.waiting)),
        or_dash(it.since_ms.map(|since| format_duration(view.now_ms - since))),
        waiting
            .take(GROUPS_MAX)
            .map(|(name, _)| link(name, Href::group(name)))
            .collect(),
        ends,
    ]
}
