//! Requests a broker's report on itself and on the controllers.

use bytes::Bytes;
use cli_io::error::ClientError;
use grpc::Message as _;
use grpc::v1::BrokerReport;
use wire::ErrorCode;
use wire::messages::DescribeBrokerRequest;

use super::client::Client;
use super::private_apis;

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
    let request = DescribeBrokerRequest {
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
    request: &DescribeBrokerRequest,
) -> Result<Option<BrokerReport>, ClientError> {
    let response = private_apis::call(client, request, None).await?;
    Ok(response.and_then(|response| decode(response.error_code, response.report)))
}

/// Returns the report of a successful response.
pub(crate) fn decode(code: ErrorCode, report: Bytes) -> Option<BrokerReport> {
    if code.is_error() {
        return None;
    }
    BrokerReport::decode(report).ok()
}
