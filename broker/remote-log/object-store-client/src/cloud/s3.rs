//! Configures the clients for Amazon S3, or for a server with the same API.

use std::sync::Arc;

use config::{S3Addressing, S3Checksum, S3Credentials, S3Location};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};

use super::bucket::{Bucket, Client, Clients};
use super::errors::{Provider, classify};
use super::host::{Host, no_retries};
use super::refresh::LastCredentials;
use crate::error::StoreError;

pub(crate) fn open(location: &S3Location, host: &Host) -> Result<Bucket, StoreError> {
    let builder = AmazonS3Builder::new()
        .with_bucket_name(&location.bucket)
        .with_region(&location.region)
        .with_retry(no_retries());
    let source = with_credentials(builder.clone(), &location.credentials, host)?
        .with_http_connector(host.credentials_connector())
        .build()
        .map_err(classify)?;
    let (credentials, refresh_failure) = LastCredentials::wrap(source.credentials());
    let builder = with_encryption(with_addressing(builder, location), location)?
        .with_credentials(credentials)
        // SHA-256 of the body would be most of the CPU time of an upload, and TLS or a checksum already protects the body.
        .with_unsigned_payload(true)
        .with_http_connector(host.store_connector(Provider::S3));
    let build = |builder: AmazonS3Builder| -> Result<Arc<dyn Client>, StoreError> {
        Ok(Arc::new(builder.build().map_err(classify)?))
    };
    let with_crc = builder.clone().with_checksum_algorithm(Checksum::CRC64NVME);
    // Some servers reject a checksum that they do not know. Without TLS, it is needed against corrupted uploads.
    let is_other_server_with_tls = location
        .endpoint
        .as_ref()
        .is_some_and(|url| url.starts_with("https://"));
    let (main, with_checksum) = match location.options.checksum {
        None if is_other_server_with_tls => (builder.clone(), Some(build(with_crc)?)),
        None | Some(S3Checksum::Crc64Nvme) => (with_crc, None),
        Some(S3Checksum::Sha256) => (builder.clone().with_checksum_algorithm(Checksum::SHA256), None),
        Some(S3Checksum::None) => (builder.clone(), None),
    };
    let clients = Clients {
        main: build(main)?,
        with_checksum,
        with_single_deletes: Some(build(builder.with_disable_bulk_delete(true))?),
    };
    Ok(Bucket::new(clients, &location.prefix, refresh_failure))
}

fn with_addressing(builder: AmazonS3Builder, location: &S3Location) -> AmazonS3Builder {
    let bucket = &location.bucket;
    let is_virtual_hosted = match location.options.addressing {
        Some(addressing) => addressing == S3Addressing::VirtualHosted,
        // Amazon's wildcard certificate does not cover a bucket name with a dot.
        None => location.endpoint.is_none() && !bucket.contains('.'),
    };
    let builder = builder.with_virtual_hosted_style_request(is_virtual_hosted);
    match &location.endpoint {
        // Some providers show an endpoint that already has the bucket.
        Some(endpoint) if is_virtual_hosted && !endpoint.contains(&format!("://{bucket}.")) => {
            builder.with_endpoint(endpoint.replacen("://", &format!("://{bucket}."), 1))
        }
        Some(endpoint) => builder.with_endpoint(endpoint),
        None => builder,
    }
}

fn with_encryption(
    mut builder: AmazonS3Builder,
    location: &S3Location,
) -> Result<AmazonS3Builder, StoreError> {
    let options = &location.options;
    // The library exports these keys only by name.
    for (name, value) in [
        (
            "aws_server_side_encryption",
            options.encryption.map(|encryption| encryption.name()),
        ),
        ("aws_sse_kms_key_id", options.kms_key_id.as_deref()),
    ] {
        if let Some(value) = value {
            builder = builder.with_config(name.parse().map_err(classify)?, value);
        }
    }
    Ok(builder)
}

fn with_credentials(
    builder: AmazonS3Builder,
    credentials: &S3Credentials,
    host: &Host,
) -> Result<AmazonS3Builder, StoreError> {
    match credentials {
        S3Credentials::Static {
            access_key_id,
            secret_access_key,
            session_token,
        } => {
            let builder = builder
                .with_access_key_id(access_key_id)
                .with_secret_access_key(secret_access_key.reveal());
            Ok(match session_token {
                Some(token) => builder.with_token(token.reveal()),
                None => builder,
            })
        }
        S3Credentials::WebIdentity => web_identity(builder, host),
        S3Credentials::Container => container(builder, host),
        S3Credentials::Instance => Ok(builder),
    }
}

fn web_identity(builder: AmazonS3Builder, host: &Host) -> Result<AmazonS3Builder, StoreError> {
    let (Some(role), Some(token_file)) = (
        host.variable("AWS_ROLE_ARN"),
        host.variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
    ) else {
        return Err(StoreError::denied(
            "object.store.credentials=web-identity needs AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE; set both, \
             or on EKS annotate the service account with eks.amazonaws.com/role-arn",
        ));
    };
    let session_name = host
        .variable("AWS_ROLE_SESSION_NAME")
        .unwrap_or_else(|| "millrace".to_owned());
    let builder = builder
        .with_config(Key::RoleArn, role)
        .with_config(Key::WebIdentityTokenFile, token_file)
        .with_config(Key::RoleSessionName, session_name);
    match host.variable("AWS_ENDPOINT_URL_STS") {
        None => Ok(builder),
        Some(url) if url.starts_with("https://") => Ok(builder.with_config(Key::StsEndpoint, url)),
        Some(_) => Err(StoreError::denied(
            "AWS_ENDPOINT_URL_STS must start with https://, because it receives the identity token",
        )),
    }
}

fn container(builder: AmazonS3Builder, host: &Host) -> Result<AmazonS3Builder, StoreError> {
    match (
        host.variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
        host.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"),
        host.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
    ) {
        (Some(path), ..) if path.starts_with('/') => {
            Ok(builder.with_config(Key::ContainerCredentialsRelativeUri, path))
        }
        (Some(_), ..) => Err(StoreError::denied(
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with /",
        )),
        (None, Some(url), Some(token_file)) => Ok(builder
            .with_config(Key::ContainerCredentialsFullUri, url)
            .with_config(Key::ContainerAuthorizationTokenFile, token_file)),
        _ => Err(StoreError::denied(
            "object.store.credentials=container needs AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, or both \
             AWS_CONTAINER_CREDENTIALS_FULL_URI and AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE; \
             add an ECS task role or an EKS Pod Identity association",
        )),
    }
}
