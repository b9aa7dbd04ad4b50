//! Requests that describe, set and delete SCRAM credentials.

use std::collections::BTreeMap;

use cli_io::error::CliError;
use config::Secret;
use host::OsEntropy;
use metadata::security::ScramMechanism;
use wire::messages::alter_user_scram_credentials::{ScramCredentialDeletion, ScramCredentialUpsertion};
use wire::messages::{AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest};

use super::client::Client;
use super::errors::{check_error, check_write_error, collect_errors};

/// The mechanisms of a user, each with its number of iterations.
pub type Credentials = BTreeMap<ScramMechanism, i32>;

/// Returns all SCRAM users.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn describe(client: &mut Client) -> Result<BTreeMap<String, Credentials>, CliError> {
    let (_, response) = client
        .call(0, &DescribeUserScramCredentialsRequest::default())
        .await?;
    check_error(response.error_code, response.error_message.as_deref(), "users")?;
    let users = response.results.into_iter().map(|result| {
        let infos = result.credential_infos.iter();
        let known =
            infos.filter_map(|info| Some((ScramMechanism::from_number(info.mechanism)?, info.iterations)));
        (result.user, known.collect())
    });
    Ok(users.collect())
}

/// Sets the password of a user for these mechanisms. Only its salted hash is sent.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn set(
    client: &mut Client,
    user: &str,
    credentials: &Credentials,
    password: &Secret,
) -> Result<(), CliError> {
    // A request may name a user only once.
    for (&mechanism, &iterations) in credentials {
        let salt = sasl::generate_salt(&OsEntropy);
        let upsertion = ScramCredentialUpsertion {
            name: user.to_owned(),
            mechanism: mechanism.number(),
            iterations,
            salted_password: sasl::salted_password(mechanism, password.reveal(), &salt, iterations).into(),
            salt,
        };
        alter(client, vec![upsertion], Vec::new()).await?;
    }
    Ok(())
}

/// Deletes the credentials of a user for these mechanisms.
///
/// # Errors
/// The broker does not respond or returns an error.
pub async fn delete(client: &mut Client, user: &str, mechanisms: &[ScramMechanism]) -> Result<(), CliError> {
    for mechanism in mechanisms {
        let deletion = ScramCredentialDeletion {
            name: user.to_owned(),
            mechanism: mechanism.number(),
        };
        alter(client, Vec::new(), vec![deletion]).await?;
    }
    Ok(())
}

async fn alter(
    client: &mut Client,
    upsertions: Vec<ScramCredentialUpsertion>,
    deletions: Vec<ScramCredentialDeletion>,
) -> Result<(), CliError> {
    let request = AlterUserScramCredentialsRequest {
        deletions,
        upsertions,
    };
    let (_, response) = client.call(0, &request).await?;
    let results = response.results.iter();
    collect_errors(results.map(|result| {
        check_write_error(
            result.error_code,
            result.error_message.as_deref(),
            &format!("user {}", result.user),
        )
    }))
}
