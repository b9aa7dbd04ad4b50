//! Gives the S3 client exactly one source of credentials.
//!
//! The library falls back to the instance metadata service whenever its other sources are incomplete. Every mode except
//! `instance` must therefore configure a complete source or fail.

use metadata::config::StoreCredentials;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};

use crate::error::{StoreError, StoreErrorKind};

/// Looks up an environment variable.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

pub(super) fn configure(
    builder: AmazonS3Builder,
    credentials: &StoreCredentials,
    environment: Environment<'_>,
) -> Result<AmazonS3Builder, StoreError> {
    let environment = |name: &str| environment(name).filter(|value| !value.is_empty());
    match credentials {
        StoreCredentials::Static {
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
        StoreCredentials::WebIdentity => web_identity(builder, &environment),
        StoreCredentials::Container => container(builder, &environment),
        StoreCredentials::Instance => Ok(builder),
    }
}

fn web_identity(
    builder: AmazonS3Builder,
    environment: Environment<'_>,
) -> Result<AmazonS3Builder, StoreError> {
    let (Some(role), Some(token_file)) = (
        environment("AWS_ROLE_ARN"),
        environment("AWS_WEB_IDENTITY_TOKEN_FILE"),
    ) else {
        return Err(denied(
            "object.store.credentials=web-identity needs AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE; set both, \
             or on EKS annotate the service account with eks.amazonaws.com/role-arn",
        ));
    };
    let session_name = environment("AWS_ROLE_SESSION_NAME").unwrap_or_else(|| "millrace".to_owned());
    let builder = builder
        .with_config(Key::RoleArn, role)
        .with_config(Key::WebIdentityTokenFile, token_file)
        .with_config(Key::RoleSessionName, session_name);
    match environment("AWS_ENDPOINT_URL_STS") {
        None => Ok(builder),
        Some(url) if url.starts_with("https://") => Ok(builder.with_config(Key::StsEndpoint, url)),
        Some(_) => Err(denied(
            "AWS_ENDPOINT_URL_STS must start with https://, because it receives the identity token",
        )),
    }
}

fn container(builder: AmazonS3Builder, environment: Environment<'_>) -> Result<AmazonS3Builder, StoreError> {
    match (
        environment("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
        environment("AWS_CONTAINER_CREDENTIALS_FULL_URI"),
        environment("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
    ) {
        (Some(path), ..) if path.starts_with('/') => {
            Ok(builder.with_config(Key::ContainerCredentialsRelativeUri, path))
        }
        (Some(_), ..) => Err(denied("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with /")),
        (None, Some(url), Some(token_file)) => Ok(builder
            .with_config(Key::ContainerCredentialsFullUri, url)
            .with_config(Key::ContainerAuthorizationTokenFile, token_file)),
        _ => Err(denied(
            "object.store.credentials=container needs AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, or both \
             AWS_CONTAINER_CREDENTIALS_FULL_URI and AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE; \
             add an ECS task role or an EKS Pod Identity association",
        )),
    }
}

fn denied(message: &str) -> StoreError {
    StoreError::new(StoreErrorKind::Denied, message)
}
