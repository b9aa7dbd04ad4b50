//! The difference between the metadata at two moments, as `millrace metadata diff` shows it.

use std::time::Duration;

use cli_admin::metadata::point::{HistoryPoint, HistorySeek};
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_io::error::CliError;
use metadata::delta::Delta;
use metadata::image::Image;

use super::tabs::{history_page, path_field, path_param, point_param};
use super::visible::Scope;
use crate::monitor::state::{MetadataState, Monitor};
use crate::request::{PageRequest, within};
use crate::ui::form::filter_form;
use crate::ui::markup::{Markup, Tone};
use crate::ui::page::{Page, PageError};
use crate::ui::panels::{Card, notice};
use crate::ui::table::Table;

const REPLAY_TIMEOUT: Duration = Duration::from_secs(60);
const PARTITIONS_MAX: usize = 200;

/// A replay holds several images, so only one runs at a time.
static REPLAY: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// Shows the difference between the parameters `from` and `to`.
pub async fn show(request: &PageRequest) -> Result<Page, PageError> {
    let params = &request.params;
    let fields = vec![
        params
            .field("from", "From offset or time")
            .placeholder("2026-03-01T14:30")
            .required(),
        params.field("to", "To offset or time").placeholder("now"),
        path_field(params),
    ];
    let page = history_page("/history/diff", params).with([filter_form("/history/diff", fields, "Compare")]);
    if params.get("from").trim().is_empty() {
        return Ok(page.with([notice(
            Tone::Neutral,
            "Enter a metadata offset or a UTC time to see what has changed since.",
        )]));
    }
    Ok(match compare(request).await {
        Ok(card) => page.with([card]),
        Err(error) => page.with_error(&error),
    })
}

async fn compare(request: &PageRequest) -> Result<Markup, PageError> {
    let params = &request.params;
    let monitor = &request.console.monitor;
    let prefix = path_param(params)?;
    let points = [point_param(params, "from")?, point_param(params, "to")?];
    let retained = monitor
        .state
        .lock()
        .metadata
        .value
        .as_ref()
        .and_then(|metadata| from_timeline(metadata, points));
    let [before, after] = match retained {
        Some(images) => images,
        None => within(REPLAY_TIMEOUT, from_controllers(monitor, points)).await?,
    };
    let before = before?;
    let after = after?;
    let view = request.view()?;
    let scope = Scope {
        access: &view.access,
        prefix: &prefix,
        limit: PARTITIONS_MAX,
    };
    let list = scope.changes(&before, &after, &Delta::between(&before, &after));
    let body = if list.changes.is_empty() {
        Table::empty("There are no differences, or none that you may see.")
    } else {
        list.render()
    };
    Ok(Card::new("diff", "Differences")
        .note(&format!("from {} to {}", points[0], points[1]))
        .around([body]))
}

/// Returns `None` if a point is older than the console's timeline.
fn from_timeline(
    metadata: &MetadataState,
    points: [HistoryPoint; 2],
) -> Option<[Result<Image, CliError>; 2]> {
    let steps = &metadata.timeline.steps;
    let is_retained = |point: &HistoryPoint| {
        metadata.timeline.is_complete()
            || steps
                .iter()
                .any(|step| point.compare_step(step).is_some_and(|order| order.is_le()))
    };
    points.iter().all(is_retained).then(|| {
        points.map(|point| {
            // There was nothing before the cluster was created.
            if steps
                .front()
                .is_some_and(|first| point.compare_step(first).is_some_and(|order| order.is_gt()))
                && metadata.timeline.is_complete()
            {
                return Ok(Image::default());
            }
            let mut seek = HistorySeek::new(point);
            steps.iter().for_each(|step| seek.on_step(step));
            seek.finish(&metadata.image)
        })
    })
}

async fn from_controllers(
    monitor: &Monitor,
    points: [HistoryPoint; 2],
) -> Result<[Result<Image, CliError>; 2], CliError> {
    let _only_one = REPLAY.lock().await;
    let quorum = Quorum::discover(&monitor.brokers(), monitor.all_controllers()).await?;
    let mut seeks = points.map(HistorySeek::new);
    let history = MetadataHistory::open(&quorum, HistoryDepth::Full).await?;
    let present = history
        .replay(|step| seeks.iter_mut().for_each(|seek| seek.on_step(step)))
        .await?;
    Ok(seeks.map(|seek| seek.finish(&present)))
}
