//! Requests a broker's report on itself and on the controllers. It is a Millrace extension of DescribeQuorum.

use cli_io::error::ClientError;
use grpc::Message as _;
use grpc::v1::BrokerReport;
use wire::messages::DescribeQuorumRequest;

use super::client::Client;

/// The contents of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportScope {
    /// The broker contacts no controller.
    Broker,
    /// The broker also queries every controller.
    WithControllers,
}

/// Returns the report, or `None` if the broker does not provide one to this caller, as in earlier releases.
pub async fn fetch(client: &mut Client, scope: ReportScope) -> Option<BrokerReport> {
    // The request names no partition, so a broker without the extension responds immediately.
    let request = DescribeQuorumRequest {
        include_broker_report: true,
        include_controller_statuses: scope == ReportScope::WithControllers,
        ..Default::default()
    };
    self::request(client, &request).await.ok()?
}

/// Sends a request for the report.
///
/// # Errors
/// The broker does not respond.
pub async fn request(
    client: &mut Client,
    request: &DescribeQuorumRequest,
) -> Result<Option<BrokerReport>, ClientError> {
    let (_, response) = client.call(2, request).await?;
    let encoded = Some(response.broker_report).filter(|bytes| !bytes.is_empty());
    Ok(encoded.and_then(|bytes| BrokerReport::decode(bytes).ok()))
}
