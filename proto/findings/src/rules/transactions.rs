//! The rules for transactions that block `read_committed` consumers.

use text::shell::shell_operand;

use crate::code::Code;
use crate::filter::Filter;
use crate::finding::Finding;
use crate::snapshot::{HangingTransaction, Snapshot};

/// Most transactions last less than a second.
const BLOCKING_AFTER_MS: i64 = 20_000;

/// Finds the transactions that no coordinator will end.
pub fn hanging(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for hanging in &snapshot.reports.hanging_transactions {
        let summary = format!(
            "read_committed consumers of {}-{} stop at offset {}, because a transaction is hanging",
            hanging.topic, hanging.partition, hanging.start_offset
        );
        let mut finding = Finding::new(Code::TransactionHanging, summary)
            .partitions([(hanging.topic.as_str(), hanging.partition)])
            .cause(format!(
                "no coordinator knows this transaction of producer {}, so none will end it",
                hanging.producer_id
            ));
        if may_have_lost_marker(snapshot, hanging) {
            finding = finding
                .cause("the partition has lost records, and the marker that committed it may be among them")
                .step(format!(
                    "read its records with `millrace consume {} --partition {} --offset {} --isolation read-uncommitted \
                     --exit-at-end`, and write them again if its application has committed them",
                    shell_operand(&hanging.topic),
                    hanging.partition,
                    hanging.start_offset
                ))
                .last_resort(
                    format!("abort it with `{}`", hanging.abort_command),
                    "the records of the transaction, which may have been committed",
                );
        } else {
            finding = finding.step(format!(
                "abort it with `{}`; its records were never committed",
                hanging.abort_command
            ));
        }
        if let Some(time_ms) = hanging.last_written_ms {
            finding = finding.since_ms(time_ms);
        }
        findings.push(finding);
    }
    findings
}

fn may_have_lost_marker(snapshot: &Snapshot<'_>, hanging: &HangingTransaction) -> bool {
    let name = format!("{}-{}", hanging.topic, hanging.partition);
    let mut losses = snapshot.reports.losses.iter();
    losses.any(|loss| loss.name == name && loss.last_offset.is_none_or(|last| hanging.start_offset < last))
}

/// Finds the transactions that will end, but have been open for long.
pub fn blocking(snapshot: &Snapshot<'_>, _: &Filter<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for open in &snapshot.reports.open_transactions {
        if open
            .since_ms
            .is_some_and(|since_ms| snapshot.now_ms.saturating_sub(since_ms) < BLOCKING_AFTER_MS)
        {
            continue;
        }
        let summary = format!(
            "read_committed consumers of {}-{} wait at offset {}, because a transaction has been open for long",
            open.topic, open.partition, open.start_offset
        );
        let mut finding = Finding::new(Code::TransactionBlocking, summary)
            .partitions([(open.topic.as_str(), open.partition)])
            .cause(format!("it ends {}", open.ends))
            .step("let its application commit or abort it, or start that again if it has died, which aborts it; `millrace \
                 transaction list` shows its producer")
            .last_resort(
                "if that application is gone for good, run `millrace transaction abort ID --execute` with the ID in that list",
                "the records of the transaction, which were never committed",
            );
        if let Some(time_ms) = open.since_ms {
            finding = finding.since_ms(time_ms);
        }
        findings.push(finding);
    }
    findings
}
