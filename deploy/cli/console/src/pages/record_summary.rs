//! The sizes and the most frequent keys of a range of records, as `millrace topic analyze` shows them.

use cli_io::terminal::table::format_bytes;
use cli_records::search::query::RecordQuery;
use cli_records::search::summary::{KeyCount, PartitionTotals, Report, Summary};
use jiff::tz::TimeZone;

use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Markup, link, meter, or_dash, text};
use crate::ui::panels::{Card, columns, stats};
use crate::ui::table::Table;

const KEYS_MAX: usize = 20;

/// Renders what has been counted so far. `progress` is present until the scan has ended.
pub fn cards(
    summary: &Summary,
    query: &RecordQuery,
    zone: &TimeZone,
    progress: Option<Markup>,
) -> Vec<Markup> {
    let report = summary.report(KEYS_MAX);
    let totals = &report.totals;
    let size = |name| or_dash(report.sizes.get(name).copied().map(format_bytes));
    let largest = report.largest.map(|largest| {
        let href = Href::records_at(&query.topic, largest.partition, largest.offset);
        link(format_bytes(largest.bytes), href.with("count", 1))
    });
    let figures = stats(vec![
        ("Records", text(format::count(totals.records))),
        ("Uncompressed", text(format_bytes(totals.bytes))),
        ("Median size", size("p50")),
        ("99th percentile", size("p99")),
        ("Largest", largest.unwrap_or_else(|| text("–"))),
        ("Without a key", text(format::count(totals.without_key))),
        ("Tombstones", text(format::count(totals.tombstones))),
    ]);
    let period = totals
        .first_timestamp
        .zip(totals.last_timestamp)
        .map(|(first, last)| {
            format!(
                "from {} to {}",
                format::precise_time(first, zone),
                format::precise_time(last, zone)
            )
        });
    let card = Card::new("summary", "Summary").note(&period.unwrap_or_default());
    vec![
        card.around(progress.into_iter().chain([figures])),
        columns([keys(&report, query), partitions(&report)]),
    ]
}

fn share(report: &Report, records: u64) -> Markup {
    meter(records, report.totals.records, &report.share(records))
}

fn keys(report: &Report, query: &RecordQuery) -> Markup {
    let row = |count: &KeyCount| {
        let mut key = text(&count.key);
        if count.is_searchable {
            let href = Href::records(&query.topic).with("partition", count.partition);
            key = link(&count.key, href.with("key_is", &count.key));
        }
        vec![
            key,
            text(count.partition),
            text(format::count(count.records)),
            share(report, count.records),
        ]
    };
    let table = Table::new(
        &["key", "partition", "records", "share"],
        text("No key is frequent."),
    );
    Card::new("keys", "Most frequent keys")
        .note(&report.key_note().unwrap_or_default())
        .around([table
            .numeric(1..3)
            .wide_only([2])
            .rows(report.keys.iter().map(row))])
}

fn partitions(report: &Report) -> Markup {
    let row = |sums: &PartitionTotals| {
        vec![
            text(sums.partition),
            text(format_bytes(sums.bytes)),
            text(format::count(sums.records)),
            share(report, sums.records),
        ]
    };
    let mut largest = report.partitions.clone();
    largest.sort_by_key(|sums| std::cmp::Reverse(sums.records));
    let table = Table::new(
        &["partition", "size", "records", "share"],
        text("There are no records here."),
    );
    let rows = largest.iter().take(KEYS_MAX).map(row);
    Card::new("partitions", "Largest partitions").around([table.numeric(1..3).wide_only([2]).rows(rows)])
}
