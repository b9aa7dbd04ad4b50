//! Configures the clients for Google Cloud Storage.

use std::path::Path;
use std::sync::Arc;

use config::{GcsCredentials, GcsLocation};
use object_store::gcp::{GcpCredentialProvider, GoogleCloudStorageBuilder};

use super::bucket::{Bucket, Client, Clients};
use super::errors::{Provider, classify};
use super::host::{Host, no_retries};
use super::refresh::LastCredentials;
use crate::error::StoreError;

/// The file of `gcloud auth application-default login`, below the home directory.
const GCLOUD_CREDENTIALS: &str = ".config/gcloud/application_default_credentials.json";

pub(crate) fn open(location: &GcsLocation, host: &Host) -> Result<Bucket, StoreError> {
    let mut builder = GoogleCloudStorageBuilder::new()
        .with_bucket_name(&location.bucket)
        .with_retry(no_retries());
    if let Some(endpoint) = &location.endpoint {
        builder = builder.with_base_url(endpoint);
    }
    let source = credentials_source(builder.clone(), &location.credentials, host)?;
    let (credentials, refresh_failure) = LastCredentials::wrap(&source);
    let builder = builder
        .with_credentials(credentials)
        .with_http_connector(host.store_connector(Provider::Gcs));
    let build = |builder: GoogleCloudStorageBuilder| -> Result<Arc<dyn Client>, StoreError> {
        Ok(Arc::new(builder.build().map_err(classify)?))
    };
    let clients = Clients {
        main: build(builder.clone())?,
        with_checksum: None,
        with_single_deletes: Some(build(builder.with_disable_bulk_delete(true))?),
    };
    Ok(Bucket::new(clients, &location.prefix, refresh_failure))
}

fn credentials_source(
    builder: GoogleCloudStorageBuilder,
    credentials: &GcsCredentials,
    host: &Host,
) -> Result<GcpCredentialProvider, StoreError> {
    let builder = builder.with_http_connector(host.credentials_connector());
    let client = match credentials {
        GcsCredentials::ServiceAccountKey(key) => {
            let builder = if key.reveal().starts_with('{') {
                builder.with_service_account_key(key.reveal())
            } else {
                builder.with_service_account_path(key.reveal())
            };
            // The library's message may quote the key.
            builder.build().map_err(|_| {
                StoreError::denied(
                    "object.store.gcs.service.account.key must be the path of a readable file with the JSON key of a \
                     service account, or that JSON",
                )
            })?
        }
        GcsCredentials::Instance => {
            let file = host
                .variable("HOME")
                .map(|home| Path::new(&home).join(GCLOUD_CREDENTIALS));
            if let Some(file) = file.filter(|file| file.exists()) {
                return Err(StoreError::denied(format!(
                    "object.store.credentials is instance, but {} would be used instead; remove it, or set another HOME",
                    file.display()
                )));
            }
            builder.build().map_err(classify)?
        }
    };
    Ok(Arc::clone(client.credentials()))
}
