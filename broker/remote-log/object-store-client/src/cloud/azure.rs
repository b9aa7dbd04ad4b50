//! Configures the client for Azure Blob Storage.

use std::sync::Arc;

use config::{AzureCredentials, AzureLocation};
use object_store::azure::{AzureAccessKey, MicrosoftAzureBuilder, split_sas};

use super::bucket::{Bucket, Clients};
use super::errors::{Provider, classify};
use super::host::{Host, no_retries};
use super::refresh::LastCredentials;
use crate::error::StoreError;

pub(crate) fn open(location: &AzureLocation, host: &Host) -> Result<Bucket, StoreError> {
    let mut builder = MicrosoftAzureBuilder::new()
        .with_account(&location.account)
        .with_container_name(&location.container)
        .with_retry(no_retries());
    if let Some(endpoint) = &location.endpoint {
        builder = builder.with_endpoint(endpoint.clone());
    }
    let source = with_credentials(builder.clone(), &location.credentials, host)?
        .with_http_connector(host.credentials_connector())
        .build()
        .map_err(classify)?;
    let (credentials, refresh_failure) = LastCredentials::wrap(source.credentials());
    let client = builder
        .with_credentials(credentials)
        .with_http_connector(host.store_connector(Provider::Azure))
        .build()
        .map_err(classify)?;
    let clients = Clients {
        main: Arc::new(client),
        with_checksum: None,
        with_single_deletes: None,
    };
    Ok(Bucket::new(clients, &location.prefix, refresh_failure))
}

/// The library's messages about a malformed secret quote parts of it, so they are replaced.
fn with_credentials(
    builder: MicrosoftAzureBuilder,
    credentials: &AzureCredentials,
    host: &Host,
) -> Result<MicrosoftAzureBuilder, StoreError> {
    match credentials {
        AzureCredentials::AccountKey(key) => {
            if AzureAccessKey::try_new(key.reveal()).is_err() {
                return Err(StoreError::denied(
                    "object.store.azure.account.key must be the key in Base64 alone, not a connection string",
                ));
            }
            Ok(builder
                .with_credential_type("access_key")
                .with_access_key(key.reveal()))
        }
        AzureCredentials::SasToken(token) => {
            // The portal also shows the token as the query of a URL.
            let query = token.reveal().rsplit('?').next().unwrap_or_default();
            let pairs = split_sas(query).unwrap_or_default();
            if !pairs.iter().any(|(name, _)| name == "sig") {
                return Err(StoreError::denied(
                    "object.store.azure.sas.token must be a query with a signature, such as sv=…&sp=rwdl&sig=…",
                ));
            }
            Ok(builder
                .with_credential_type("sas_token")
                .with_sas_authorization(pairs))
        }
        AzureCredentials::WebIdentity => web_identity(builder, host),
        AzureCredentials::Instance => {
            let builder = builder.with_credential_type("managed_identity");
            Ok(match host.variable("AZURE_CLIENT_ID") {
                Some(client_id) => builder.with_client_id(client_id),
                None => builder,
            })
        }
    }
}

fn web_identity(builder: MicrosoftAzureBuilder, host: &Host) -> Result<MicrosoftAzureBuilder, StoreError> {
    let variables = ["AZURE_CLIENT_ID", "AZURE_TENANT_ID", "AZURE_FEDERATED_TOKEN_FILE"];
    let [Some(client_id), Some(tenant_id), Some(token_file)] = variables.map(|name| host.variable(name))
    else {
        return Err(StoreError::denied(
            "object.store.credentials=web-identity needs AZURE_CLIENT_ID, AZURE_TENANT_ID and AZURE_FEDERATED_TOKEN_FILE; \
             set them, or on AKS annotate the service account with azure.workload.identity/client-id",
        ));
    };
    let builder = builder
        .with_credential_type("workload_identity")
        .with_client_id(client_id)
        .with_tenant_id(tenant_id)
        .with_federated_token_file(token_file);
    match host.variable("AZURE_AUTHORITY_HOST") {
        None => Ok(builder),
        Some(url) if url.starts_with("https://") => {
            Ok(builder.with_authority_host(url.trim_end_matches('/')))
        }
        Some(_) => Err(StoreError::denied(
            "AZURE_AUTHORITY_HOST must start with https://, because it receives the identity token",
        )),
    }
}
