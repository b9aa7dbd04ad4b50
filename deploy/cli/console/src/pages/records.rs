//! The records of a topic: browsed, searched or tailed.

use std::time::Duration;

use askama::Template;
use cli_client::offsets::OffsetSpec;
use cli_io::terminal::table::{format_bytes, pluralize};
use jiff::tz::TimeZone;

use super::record_summary;
use super::topic::{topic_page, visible_topic};
use crate::record_browser::export::Export;
use crate::request::{PageRequest, Params, within};
use crate::ui::form::{Control, Field, filter_form};
use crate::ui::format;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, badge};
use crate::ui::page::{LIVE_INTERVAL, Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::{Pager, Table};
use cli_records::search::payload::{Payload, PayloadFormat};
use cli_records::search::query::{
    COUNT_MAX, DEFAULT_COUNT, RecordFilter, RecordQuery, SCANNED_BYTES_MAX, SCANNED_RECORDS_MAX, ScanMode,
    format_resume, parse_resume,
};
use cli_records::search::record::{SelectedRecord, TransactionState};
use cli_records::search::scan::Scan;

const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// The pause between two steps of a scan.
const SCAN_INTERVAL: Duration = Duration::from_millis(20);
/// The link to the next page names every partition, and browsers limit its length.
const RESUMED_PARTITIONS_MAX: usize = 1000;
const NOTICES_MAX: usize = 3;
/// Without a position, a summary covers this many of each partition's last records.
const SUMMARY_RECORDS: i64 = 100_000;

#[derive(Template)]
#[template(path = "records.html")]
struct RecordList<'a> {
    topic: &'a str,
    /// Empty unless the user has chosen one.
    schema_context: &'a str,
    records: Vec<&'a SelectedRecord>,
    zone: &'a TimeZone,
    is_writable: bool,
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

    fn href(&self, path: &str, record: &SelectedRecord) -> Href {
        Href::record(path, self.topic, record.partition, record.offset)
    }

    fn in_context(&self, href: Href) -> Href {
        href.with("context", self.schema_context)
    }

    /// The key is text that was not decoded, so the form must not encode it.
    fn tombstone_href(&self, record: &SelectedRecord, key: &str) -> Href {
        self.href("/change/record", record)
            .with("kind", "tombstone")
            .with("key", key)
            .with("key_format", "text")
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
    let zone = time_zone(request);
    let zone_name = zone
        .as_ref()
        .ok()
        .and_then(TimeZone::iana_name)
        .unwrap_or(request.params.get("zone"));
    let page = topic_page(&request.view()?, name, "Records").with([form(&request.params, zone_name)]);
    let (query, zone) = match zone.and_then(|zone| Ok((parse_query(&request.params, &zone)?, zone))) {
        Ok(parsed) => parsed,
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
            None => Scan::start(&request.conn_config(), query.clone(), None).await?,
        };
        scan.advance().await.map(|()| scan)
    };
    Ok(match within(STEP_TIMEOUT, step).await {
        Ok(scan) => with_results(page, slot.insert(scan), &query, &zone, request),
        Err(error) => page.with_error(&error),
    })
}

/// Returns the zone of the parameter `zone`, or else the one that the user chose last.
pub fn time_zone(request: &PageRequest) -> Result<TimeZone, PageError> {
    let name = request.params.get("zone").trim();
    let mut chosen = request.session.time_zone.lock();
    if !name.is_empty() {
        *chosen = TimeZone::get(&name.replace(' ', "_")).map_err(|_| {
            PageError::invalid(format!(
                "{name:?} is not a time zone. Enter `UTC` or a name such as `Europe/Berlin`."
            ))
        })?;
    }
    Ok(chosen.clone())
}

fn form(params: &Params, zone: &str) -> Markup {
    let fields = vec![
        params.field("topic", "").control(Control::Hidden),
        params.field("mode", "Mode").options([
            ("", "Browse"),
            ("tail", "Tail live"),
            ("summary", "Summarize sizes and keys"),
        ]),
        params.field("from", "From offset or time").placeholder("newest"),
        params.field("until", "Until offset or time").placeholder("end"),
        Field::new("zone", "Time zone", zone),
        params.field("partition", "Partition").placeholder("all"),
        params.field("key_is", "Key is"),
        params.field("key", "Key contains"),
        params.field("value", "Value contains"),
        params.field("field", "JSON field").placeholder("customer.id=42"),
        params
            .field("header", "Header contains")
            .placeholder("text or name=text"),
        params
            .field("context", "Schema context")
            .placeholder("that of the topic"),
    ];
    filter_form("/records", fields, "Show")
}

/// Reads the fields of the search form.
pub fn parse_query(params: &Params, zone: &TimeZone) -> Result<RecordQuery, PageError> {
    let mut fields = Vec::new();
    if !params.get("field").trim().is_empty() {
        fields.push(params.get("field").trim().parse().map_err(PageError::invalid)?);
    }
    let position = |name| ScanMode::from_position(params.get(name), zone).map_err(PageError::invalid);
    let part = |name| params.get(name).to_owned();
    let wants_summary = params.get("mode") == "summary";
    let (mode, resume) = match params.get("mode") {
        "tail" => (ScanMode::Tail, ""),
        _ => match position("from")? {
            ScanMode::Newest if wants_summary => {
                (ScanMode::From(OffsetSpec::BeforeLatest(SUMMARY_RECORDS)), "")
            }
            mode => (mode, params.get("resume")),
        },
    };
    let until = match (mode, position("until")?) {
        (ScanMode::From(_) | ScanMode::Newest, ScanMode::From(until)) => Some(until),
        _ => None,
    };
    Ok(RecordQuery {
        topic: part("topic"),
        partition: params.number("partition")?,
        mode,
        until,
        wants_summary,
        filter: RecordFilter {
            key: part("key"),
            value: part("value"),
            header: part("header"),
            exact_key: Some(part("key_is")).filter(|key| !key.is_empty()),
            fields,
            ..RecordFilter::default()
        },
        schema_context: Some(params.get("context").trim().to_owned()).filter(|name| !name.is_empty()),
        count: params
            .number("count")?
            .unwrap_or(DEFAULT_COUNT)
            .clamp(1, COUNT_MAX),
        resume: parse_resume(resume)
            .ok_or_else(|| PageError::invalid("The link is incomplete. Start the search again."))?,
    })
}

fn with_results(
    mut page: Page,
    scan: &Scan<Export>,
    query: &RecordQuery,
    zone: &TimeZone,
    request: &PageRequest,
) -> Page {
    if let Some(summary) = &scan.summary {
        let progress = (!scan.is_finished()).then(|| progress(scan));
        page.refresh = progress.is_some().then_some(SCAN_INTERVAL);
        return page
            .with(notices(scan, query))
            .with(record_summary::cards(summary, query, zone, progress));
    }
    let records = scan.selection.records();
    let (empty, refresh) = match query.mode {
        ScanMode::Tail => ("Waiting for new records…", Some(LIVE_INTERVAL)),
        _ if !scan.is_finished() => ("No match so far.", Some(SCAN_INTERVAL)),
        _ if scan.is_at_limit() || !scan.problems.is_empty() => {
            ("No record matches in the part that was searched.", None)
        }
        _ if query.filter.is_empty() => ("There are no records here.", None),
        _ => ("No record matches.", None),
    };
    let title = pluralize(records.len(), "record");
    let list = if records.is_empty() {
        Table::empty(empty)
    } else {
        Markup::of(&RecordList {
            topic: &query.topic,
            schema_context: query.schema_context.as_deref().unwrap_or_default(),
            records,
            zone,
            is_writable: !request.console.settings.is_read_only,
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

fn progress(scan: &Scan<Export>) -> Markup {
    let (done, total) = scan.selection.progress();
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

fn notices(scan: &Scan<Export>, query: &RecordQuery) -> Vec<Markup> {
    let mut all: Vec<_> = scan
        .problems
        .values()
        .take(NOTICES_MAX)
        .map(|reason| notice(Tone::Bad, reason))
        .collect();
    if scan.problems.len() > NOTICES_MAX {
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
    if scan.is_at_limit() {
        let limits = format!(
            "{} records or {}",
            format::count(SCANNED_RECORDS_MAX),
            format_bytes(SCANNED_BYTES_MAX)
        );
        all.push(notice(
            Tone::Warning,
            &format!("The scan stopped at its limit of {limits}. The next page continues it."),
        ));
    }
    all
}

fn footer(scan: &Scan<Export>, query: &RecordQuery, request: &PageRequest) -> Markup {
    let selection = &scan.selection;
    let mut summary = format!(
        "Scanned {} records, {}",
        format::count(selection.scanned_records),
        format_bytes(selection.scanned_bytes)
    );
    if scan.skipped > 0 {
        summary += &format!("; skipped {} to keep up", format::count(scan.skipped));
    }
    let mut links = Vec::new();
    if query.mode != ScanMode::Tail {
        let export = request.params.href("/records/export").with("resume", "");
        links.push(Link::new("Export CSV", export.clone().with("format", "csv")));
        links.push(Link::new("Export JSON", export.with("format", "json")));
    }
    if query.mode == ScanMode::Newest {
        links.push(Link::new(
            "From the beginning",
            request.here().with("from", "beginning").with("resume", ""),
        ));
    }
    let has_more = scan.is_finished()
        && selection
            .cursors
            .values()
            .any(|cursor| !selection.remaining(cursor).is_empty());
    if has_more && selection.cursors.len() > RESUMED_PARTITIONS_MAX {
        summary += "; choose a partition to see more";
    } else if has_more {
        links.push(next_page(scan, query, request));
    }
    Markup::of(&Pager { summary, links })
}

fn next_page(scan: &Scan<Export>, query: &RecordQuery, request: &PageRequest) -> Link {
    let is_backward = query.mode == ScanMode::Newest;
    let mut positions = query.resume.clone();
    for (partition, cursor) in &scan.selection.cursors {
        let remaining = scan.selection.remaining(cursor);
        positions.insert(
            *partition,
            if is_backward {
                remaining.end
            } else {
                remaining.start
            },
        );
    }
    let label = if is_backward { "Older" } else { "Next" };
    Link::new(label, request.here().with("resume", format_resume(&positions)))
}
