//! Describes and alters the repairs and the scrub of one broker.

use cli_io::error::{CliError, ClientError};
use wire::Request;
use wire::messages::{AlterRepairsRequest, DescribeRepairsRequest, DescribeRepairsResponse};

use crate::client::Client;
use crate::errors::check_error;

/// Returns the broker's repairs, and the progress of the requested scrub.
///
/// # Errors
/// The broker lacks the API, does not respond or returns an error.
pub async fn describe(client: &mut Client) -> Result<DescribeRepairsResponse, CliError> {
    let response = call(client, &DescribeRepairsRequest::default()).await?;
    check_error(response.error_code, None, "cannot describe the repairs")?;
    Ok(response)
}

/// Sends a change, and returns the ID of the scrub if it starts one. `what` begins the message of a rejection.
///
/// # Errors
/// The broker lacks the API, does not respond or returns an error.
pub async fn alter(client: &mut Client, request: &AlterRepairsRequest, what: &str) -> Result<i64, CliError> {
    let response = call(client, request).await?;
    check_error(response.error_code, response.error_message.as_deref(), what)?;
    Ok(response.scrub_id)
}

async fn call<R: Request>(client: &mut Client, request: &R) -> Result<R::Response, CliError> {
    match client.call(0, request).await {
        Ok((_, response)) => Ok(response),
        Err(ClientError::UnsupportedApi { address, .. }) => Err(CliError::Failed(format!(
            "{address} runs Apache Kafka or an earlier release, which cannot scrub or repair logs; upgrade it first"
        ))),
        Err(error) => Err(error.into()),
    }
}
