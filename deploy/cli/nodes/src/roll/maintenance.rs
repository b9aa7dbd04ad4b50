//! `millrace broker maintenance`: moves leadership away from a broker, or back, without moving data.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use cli_client::options::ControllerArgs;
use cli_client::restart_lease::set_maintenance;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, print, print_json};
use controller_core::restart::safety::list_partitions;
use ids::BrokerId;
use millrace_proto::v1::MaintenanceRequest;
use serde_json::json;

use super::view::ClusterView;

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
/// The broker is unknown, or no controller is active.
pub async fn run(args: &MaintenanceArgs, style: Style) -> Result<(), CliError> {
    let broker = args.id;
    let is_on = args.mode == Mode::On;
    let controllers = args.at.quorum().await?.addresses();
    set_maintenance(&controllers, MaintenanceRequest { broker, is_on }).await?;
    let image = ClusterView::fetch(&controllers).await?.image;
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
