//! The records of a topic: browsed, searched or tailed.

use std::time::Duration;

use askama::Template;
use cli_io::terminal::table::{format_bytes, pluralize};

use super::topic::{topic_page, visible_topic};
use crate::records::payload::{Payload, PayloadFormat};
use crate::records::query::{
    COUNT_MAX, DEFAULT_COUNT, RecordFilter, RecordQuery, SCANNED_BYTES_MAX, SCANNED_RECORDS_MAX, ScanMode,
    format_resume, parse_resume,
};
use crate::records::scan::Scan;
use crate::records::selection::{SelectedRecord, TransactionState};
use crate::request::{PageRequest, Params, within};
use crate::ui::form::{Control, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge, text};
use crate::ui::page::{LIVE_INTERVAL, Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::{Pager, Table};

const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// The pause between two steps of a scan.
const SCAN_INTERVAL: Duration = Duration::from_millis(20);
/// The link to the next page names every partition, and browsers limit its length.
const RESUMED_PARTITIONS_MAX: usize = 1000;
const NOTICES_MAX: usize = 3;

#[derive(Template)]
#[template(path = "records.html")]
struct RecordList<'a> {
    topic: &'a str,
    records: Vec<&'a SelectedRecord>,
}

#[derive(Template)]
#[template(path = "progress.html")]
struct Progress {
    done: i64,
    total: i64,
    text: String,
}

impl RecordList<'_> {
    fn transaction_badge(record: &SelectedRecord) -> Markup {
        match record.transaction {
            None => Markup::default(),
            Some(TransactionState::Committed) => badge(Tone::Good, "committed"),
            Some(TransactionState::Aborted) => badge(Tone::Bad, "aborted"),
            Some(TransactionState::Pending) => badge(Tone::Warning, "pending"),
        }
    }

    fn payload_note(payload: &Payload) -> String {
        let kind = match payload.format {
            PayloadFormat::Null => return String::new(),
            PayloadFormat::Json => "JSON",
            PayloadFormat::Text => "text",
            PayloadFormat::Binary => "binary",
        };
        let rest = if payload.is_truncated() {
            ", of which only the start is shown"
        } else {
            ""
        };
        match payload.schema {
            Some(id) => format!("decoded with schema {id}{rest}"),
            None => format!("{kind}, {}{rest}", format_bytes(payload.size as u64)),
        }
    }
}

/// Advances the scan that the parameters describe, and shows what it has found.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let name = request.params.get("topic");
    visible_topic(&request.view()?, name)?;
    let page = topic_page(name, "Records").with([form(&request.params)]);
    let query = match parse_query(&request.params) {
        Ok(query) => query,
        Err(error) => return Ok(page.with_error(&error)),
    };
    let shared = request.console.scans.get(&request.session.id, &query);
    let mut slot = shared.lock().await;
    // Opening a page starts again, but a tail goes on for the other pages that show it.
    if !request.is_refresh && query.mode != ScanMode::Tail {
        *slot = None;
    }
    let known = slot.take();
    let step = async {
        let mut scan = match known {
            Some(scan) => scan,
            None => Scan::start(&request.conn_config(), query.clone()).await?,
        };
        scan.advance().await.map(|()| scan)
    };
    Ok(match within(STEP_TIMEOUT, step).await {
        Ok(scan) => with_results(page, slot.insert(scan), &query, request),
        Err(error) => page.with_error(&error),
    })
}

fn form(params: &Params) -> Markup {
    let fields = vec![
        params.field("topic", "").control(Control::Hidden),
        params
            .field("mode", "Mode")
            .options([("", "Browse"), ("tail", "Tail live")]),
        params.field("from", "From offset or time").placeholder("newest"),
        params.field("partition", "Partition").placeholder("all"),
        params.field("key", "Key contains"),
        params.field("value", "Value contains"),
        params
            .field("header", "Header contains")
            .placeholder("text or name=text"),
    ];
    filter_form("/records", fields, "Show")
}

fn parse_query(params: &Params) -> Result<RecordQuery, PageError> {
    let part = |name| params.get(name).to_owned();
    let (mode, resume) = match params.get("mode") {
        "tail" => (ScanMode::Tail, ""),
        _ => (
            ScanMode::from_position(params.get("from")).map_err(PageError::invalid)?,
            params.get("resume"),
        ),
    };
    Ok(RecordQuery {
        topic: part("topic"),
        partition: params.number("partition")?,
        mode,
        filter: RecordFilter {
            key: part("key"),
            value: part("value"),
            header: part("header"),
        },
        count: params
            .number("count")?
            .unwrap_or(DEFAULT_COUNT)
            .clamp(1, COUNT_MAX),
        resume: parse_resume(resume)
            .ok_or_else(|| PageError::invalid("The link is incomplete. Start the search again."))?,
    })
}

fn with_results(mut page: Page, scan: &Scan, query: &RecordQuery, request: &PageRequest) -> Page {
    let records = scan.selection.records();
    let (empty, refresh) = match query.mode {
        ScanMode::Tail => ("Waiting for new records…", Some(LIVE_INTERVAL)),
        _ if !scan.is_finished() => ("No match so far.", Some(SCAN_INTERVAL)),
        _ if query.filter.is_empty() => ("There are no records here.", None),
        _ => ("No record matches.", None),
    };
    let title = pluralize(records.len(), "record");
    let list = if records.is_empty() {
        Table::new(&[], text(empty)).rows([])
    } else {
        Markup::of(&RecordList {
            topic: &query.topic,
            records,
        })
    };
    let order = if let ScanMode::From(_) = query.mode {
        "oldest first"
    } else {
        "newest first"
    };
    let progress = (refresh == Some(SCAN_INTERVAL)).then(|| progress(scan));
    let body = progress.into_iter().chain([list, footer(scan, query, request)]);
    page.refresh = refresh;
    page.with(notices(scan, query))
        .with([Card::new("records", title).note(order).around(body)])
}

fn progress(scan: &Scan) -> Markup {
    let cursors = || scan.selection.cursors.values();
    let total = cursors().map(|cursor| cursor.end - cursor.start).sum();
    let done = cursors()
        .map(|cursor| if cursor.is_open() { cursor.position } else { cursor.end } - cursor.start)
        .sum();
    Markup::of(&Progress {
        done,
        total,
        text: format!(
            "Searching: {} of {} offsets",
            format::count(done),
            format::count(total)
        ),
    })
}

fn notices(scan: &Scan, query: &RecordQuery) -> Vec<Markup> {
    let mut all: Vec<_> = scan
        .problems
        .values()
        .take(NOTICES_MAX)
        .map(|reason| notice(Tone::Bad, reason))
        .collect();
    if NOTICES_MAX < scan.problems.len() {
        all.push(notice(
            Tone::Bad,
            &format!(
                "{} more partitions cannot be read.",
                scan.problems.len() - NOTICES_MAX
            ),
        ));
    }
    all.extend(scan.blocked.iter().take(NOTICES_MAX).map(|(partition, offset)| {
        let effect = if query.mode == ScanMode::Tail {
            "The tail waits for it."
        } else {
            "Transactional records from there on are pending."
        };
        notice(
            Tone::Warning,
            &format!("A transaction is open in partition {partition} from offset {offset}. {effect}"),
        )
    }));
    all.extend(
        scan.schema_problem
            .iter()
            .map(|reason| notice(Tone::Warning, reason)),
    );
    if scan.selection.is_at_limit() {
        let limits = format!(
            "{} records or {}",
            format::count(SCANNED_RECORDS_MAX),
            format_bytes(SCANNED_BYTES_MAX)
        );
        all.push(notice(
            Tone::Warning,
            &format!("The scan stopped at its limit of {limits}."),
        ));
    } else if scan.is_finished() && scan.is_windowed && !query.filter.is_empty() {
        all.push(notice(
            Tone::Neutral,
            "Only the newest records were searched. Start from `beginning` to search all.",
        ));
    }
    all
}

fn footer(scan: &Scan, query: &RecordQuery, request: &PageRequest) -> Markup {
    let selection = &scan.selection;
    let mut summary = format!(
        "Scanned {} records, {}",
        format::count(selection.scanned_records),
        format_bytes(selection.scanned_bytes)
    );
    if 0 < scan.skipped {
        summary += &format!("; skipped {} to keep up", format::count(scan.skipped));
    }
    let has_more = scan.is_finished()
        && selection
            .cursors
            .values()
            .any(|cursor| cursor.position < cursor.end);
    let next = match query.mode {
        ScanMode::From(_) if has_more && RESUMED_PARTITIONS_MAX < selection.cursors.len() => {
            summary += "; choose a partition to see more";
            None
        }
        ScanMode::From(_) if has_more => {
            let mut positions = query.resume.clone();
            positions.extend(
                selection
                    .cursors
                    .iter()
                    .map(|(partition, cursor)| (*partition, cursor.position)),
            );
            Some(Link::new(
                "Next",
                request.here().with("resume", format_resume(&positions)),
            ))
        }
        ScanMode::Newest => Some(Link::new(
            "From the beginning",
            request.here().with("from", "beginning"),
        )),
        _ => None,
    };
    Markup::of(&Pager {
        summary,
        links: Vec::from_iter(next),
    })
}
