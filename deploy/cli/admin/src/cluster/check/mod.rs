//! `millrace cluster check`: what the next failure would cost, and the standing risks.
//!
//! [`assess`] computes the report from the metadata and the nodes' reports. It sends no request, so the console uses it too.

mod facts;
mod failures;
mod fixes;
mod inputs;
pub mod report;
mod risks;
#[cfg(test)]
mod tests;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::{self, BrokerView};
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_client::quorum::Quorum;
use cli_client::{following, quorum_status};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print_result};
use host::{Clock as _, OsClock};
use metadata::image::Image;
use metadata_history::what_if::Forecast;

pub use inputs::Inputs;
use report::CheckReport;

use crate::status::from_image;

/// Returns the findings.
pub fn assess(inputs: &Inputs<'_>) -> CheckReport {
    let forecast = Forecast::new(inputs.image, &facts::node_facts(inputs));
    let mut findings = failures::findings(inputs, &forecast);
    findings.extend(risks::findings(inputs));
    CheckReport {
        checked: failures::checked(inputs.image, &forecast),
        findings,
        unknown: facts::unknown(inputs),
    }
}

/// Queries the cluster, and prints the report.
///
/// # Errors
/// Fails if there is a finding, something is unknown, or no controller serves the metadata.
pub async fn run(args: &ControllerArgs, style: Style) -> Result<(), CliError> {
    let conn_config = args.bootstrap.conn_config()?;
    let query = args.query(&conn_config).await?;
    let controllers = quorum_status::poll(async || query.run().await).await;
    let history = MetadataHistory::open(&Quorum::new(&query, &controllers)?, HistoryDepth::Latest).await?;
    let image = history.replay(|_| {}).await?;
    let listed = if args.names_brokers(&conn_config) {
        list_brokers(&conn_config).await
    } else {
        None
    };
    let brokers = probe_brokers(listed, &image, &conn_config).await;
    let report = assess(&Inputs {
        image: &image,
        brokers: &brokers,
        quorum: &quorum_status::summarize(&controllers),
        now_ms: OsClock::new().wall().0,
    });
    print_result(style, &report, report.lines());
    if report.is_clean() {
        Ok(())
    } else {
        Err(CliError::Failed(report.summary()))
    }
}

/// Returns the brokers with their endpoints on the listener of the bootstrap address.
async fn list_brokers(conn_config: &ConnectionConfig) -> Option<Vec<BrokerView>> {
    let mut client = Client::connect(conn_config).await.ok()?;
    Some(describe::describe_cluster(&mut client).await.ok()?.brokers)
}

/// Without a bootstrap broker, each broker is tried at its first listener.
async fn probe_brokers(
    listed: Option<Vec<BrokerView>>,
    image: &Image,
    conn_config: &ConnectionConfig,
) -> Vec<BrokerView> {
    let mut brokers = listed.unwrap_or_else(|| from_image::brokers(image));
    following::probe_all(&mut brokers, conn_config, None).await;
    brokers
}
