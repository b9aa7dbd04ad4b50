//! Downloads one record, or all records that match a search.

use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use cli_client::offsets::OffsetSpec;
use cli_io::error::CliError;
use futures::{Stream, StreamExt as _, stream};
use tokio::sync::{Semaphore, mpsc};

use super::records::{parse_query, time_zone};
use super::topic::visible_topic;
use crate::record_browser::export::{Export, ExportFormat};
use crate::request::{PageRequest, within};
use crate::ui::page::PageError;
use cli_records::search::query::{RecordQuery, ScanMode};
use cli_records::search::scan::Scan;

const START_TIMEOUT: Duration = Duration::from_secs(20);
/// An error within this time is shown as a page. A later one breaks the download off, so that it cannot look complete.
const FIRST_CHUNK_TIMEOUT: Duration = Duration::from_secs(3);

static DOWNLOADS: Semaphore = Semaphore::const_new(4);

/// Sends the record at the parameter `offset`, or else all matches of the search that the parameters describe.
pub async fn send(request: &PageRequest) -> Result<Response, PageError> {
    let params = &request.params;
    visible_topic(&request.view()?, params.get("topic"))?;
    let zone = time_zone(request)?;
    let mut query = parse_query(params, &zone)?;
    query.resume.clear();
    let only_offset = params.number("offset")?;
    let mut name = query.topic.clone();
    if let Some(offset) = only_offset {
        let partition = query
            .partition
            .ok_or_else(|| PageError::invalid("An offset needs a partition."))?;
        query.mode = ScanMode::From(OffsetSpec::Offset(offset));
        query.until = Some(OffsetSpec::Offset(offset.saturating_add(1)));
        name += &format!("-{partition}-{offset}");
    } else if !matches!(query.mode, ScanMode::From(_)) {
        query.mode = ScanMode::From(OffsetSpec::Earliest);
    }
    let (format, extension, content_type) = match params.get("format") {
        "" | "json" => (ExportFormat::Json, "jsonl", "application/x-ndjson"),
        "csv" => (ExportFormat::Csv(zone), "csv", "text/csv; charset=utf-8"),
        "value" if only_offset.is_some() => (ExportFormat::Value, "bin", "application/octet-stream"),
        "text" if only_offset.is_some() => (ExportFormat::Text, "txt", "text/plain; charset=utf-8"),
        _ => return Err(PageError::invalid("The format must be `json` or `csv`.")),
    };
    let mut chunks = Box::pin(start(request, query, format, only_offset).await?.peekable());
    if let Ok(Some(Err(reason))) = tokio::time::timeout(FIRST_CHUNK_TIMEOUT, chunks.as_mut().peek()).await {
        return Err(CliError::Failed(reason.clone()).into());
    }
    let disposition = format!("attachment; filename=\"{name}.{extension}\"");
    let headers = [
        ("content-type", content_type),
        ("content-disposition", &disposition),
    ];
    Ok((headers, Body::from_stream(chunks)).into_response())
}

/// Starts a scan that runs for as long as its chunks are read.
async fn start(
    request: &PageRequest,
    query: RecordQuery,
    format: ExportFormat,
    only_offset: Option<i64>,
) -> Result<impl Stream<Item = Result<Vec<u8>, String>> + use<>, PageError> {
    let permit = DOWNLOADS.try_acquire().map_err(|_| {
        PageError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "Four downloads are running. Try again when one has ended.",
        )
    })?;
    let (sender, receiver) = mpsc::channel(2);
    let export = Export::new(format, only_offset, sender.clone());
    let scan = within(
        START_TIMEOUT,
        Scan::start(&request.conn_config(), query, Some(export)),
    )
    .await?;
    let scanning = task::spawn_local_isolated(async move {
        let _permit = permit;
        tokio::select! {
            result = write_all(scan) => result.map_err(|error| error.to_string()),
            () = sender.closed() => Ok(()),
        }
    });
    Ok(stream::try_unfold(
        (receiver, scanning),
        |(mut receiver, scanning)| async move {
            if let Some(chunk) = receiver.recv().await {
                return Ok(Some((chunk, (receiver, scanning))));
            }
            let result = task::join(scanning).await.ok_or("The export has failed.")?;
            result.map(|()| None)
        },
    ))
}

async fn write_all(mut scan: Scan<Export>) -> Result<(), CliError> {
    while scan.problems.is_empty() && !scan.is_finished() {
        scan.advance().await?;
    }
    if let Some((_, reason)) = scan.problems.pop_first() {
        return Err(CliError::Failed(reason));
    }
    match scan.sink {
        Some(export) => export.finish().await,
        None => Ok(()),
    }
}
