//! `millrace broker maintenance`: moves leadership away from a broker, or back, without moving data.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Args, ValueEnum};
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::ControllerArgs;
use cli_client::restart_lease::set_maintenance;
use cli_client::retry::Retry;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use grpc::v1::MaintenanceRequest;
use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::readiness::list_partitions;
use planner::diskless::plan;
use serde_json::json;

use super::view::ClusterView;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const MOVE_TIMEOUT: Duration = Duration::from_secs(30);

/// Options of `maintenance`.
#[derive(Debug, Args)]
pub struct MaintenanceArgs {
    /// The new mode.
    #[arg(value_enum)]
    mode: Mode,
    /// The node.id of the broker.
    id: i32,
    #[command(flatten)]
    at: ControllerArgs,
    /// Check the change without making it.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Mode {
    /// The broker leads only the partitions that no other broker can lead.
    On,
    /// The broker leads the partitions whose preferred replica it is.
    Off,
}

/// Sets the mode, and reports what the broker leads afterwards.
///
/// # Errors
/// The broker is unknown, no controller is active, or a leadership does not move.
pub async fn run(args: &MaintenanceArgs, style: Style) -> Result<(), CliError> {
    let broker = args.id;
    let is_on = args.mode == Mode::On;
    let controllers = args.at.quorum().await?.addresses();
    if is_on {
        check_takeover(args, &controllers).await?;
    }
    if args.dry_run {
        return preview(args, &ClusterView::fetch(&controllers).await?.image, style);
    }
    set_maintenance(&controllers, MaintenanceRequest { broker, is_on }).await?;
    let retry = Retry::every(POLL_INTERVAL).with_timeout(MOVE_TIMEOUT);
    let is_moving = |view: &Result<ClusterView, CliError>| {
        is_on
            && view
                .as_ref()
                .is_ok_and(|view| !movable_partitions(&view.image, BrokerId(broker)).is_empty())
    };
    let image = retry
        .poll_while(async || ClusterView::fetch(&controllers).await, is_moving)
        .await?
        .image;
    let moving = movable_partitions(&image, BrokerId(broker));
    if is_on && !moving.is_empty() {
        return Err(CliError::Failed(format!(
            "broker {broker} is in maintenance mode, but still leads {}; run `millrace status`",
            list_partitions(&image, &moving)
        )));
    }
    let led: BTreeSet<_> = image.lookup().led_by(BrokerId(broker)).collect();
    if style == Style::Json {
        print_json(&json!({ "broker": broker, "maintenance": is_on, "leads": led.len() }));
        return Ok(());
    }
    let state = if is_on { "in" } else { "out of" };
    print(&format!(
        "broker {broker} is {state} maintenance mode and leads {}",
        pluralize(led.len(), "partition")
    ));
    if is_on && !led.is_empty() {
        print(&format!(
            "no other broker can lead {}",
            list_partitions(&image, &led)
        ));
    }
    Ok(())
}

async fn check_takeover(args: &MaintenanceArgs, controllers: &ConnectionConfig) -> Result<(), CliError> {
    let mut view = ClusterView::fetch(controllers).await?;
    if view.image.diskless_topics().next().is_none() {
        return Ok(());
    }
    let brokers = args.at.bootstrap.conn_config()?;
    view.add_broker_reports(args.at.names_brokers(&brokers).then_some(&brokers))
        .await;
    match view.store_objection(BrokerId(args.id)) {
        Some(reason) => Err(CliError::Failed(format!(
            "broker {} cannot enter maintenance mode: {reason}",
            args.id
        ))),
        None => Ok(()),
    }
}

fn preview(args: &MaintenanceArgs, image: &Image, style: Style) -> Result<(), CliError> {
    let broker = args.id;
    if !image.brokers.contains_key(&BrokerId(broker)) {
        return Err(CliError::Failed(format!(
            "broker {broker} is not registered; `millrace broker list` lists the brokers"
        )));
    }
    let required = RequiredLevel::FOR_RESTARTS;
    if !required.is_met(image) {
        return Err(CliError::Failed(format!(
            "maintenance mode needs {} {}; run `millrace features upgrade`",
            required.feature, required.level
        )));
    }
    let mode = if args.mode == Mode::On { "on" } else { "off" };
    let led = pluralize(image.lookup().led_by(BrokerId(broker)).count(), "partition");
    print_dry_run(
        &format!("turn maintenance mode {mode} for broker {broker}, which leads {led}"),
        style,
    );
    Ok(())
}

/// Returns the broker's diskless partitions that the controller is about to move. It does that after the mode is set.
fn movable_partitions(image: &Image, broker: BrokerId) -> BTreeSet<PartitionId> {
    plan(image, false)
        .into_keys()
        .filter(|id| {
            image
                .partition(*id)
                .is_some_and(|state| state.leader == Some(broker))
        })
        .collect()
}
