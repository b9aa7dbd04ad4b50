//! The settings of a bucket of Google Cloud Storage.

use metadata::secret::Secret;

use super::keys;
use super::url::BucketPath;
use crate::error::ConfigError;
use crate::keys::OBJECT_STORE_GCS_SERVICE_ACCOUNT_KEY as SERVICE_ACCOUNT_KEY;
use crate::node::NodeConfig;
use crate::typed_key::TextKey;

/// The keys that apply to no other kind of store.
pub(super) const KEYS: &[TextKey] = &[SERVICE_ACCOUNT_KEY];

/// A bucket of Google Cloud Storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GcsLocation {
    pub bucket: String,
    /// Has no leading or trailing slash, and may be empty.
    pub prefix: String,
    /// Has no trailing slash. `None` means Google's public endpoint.
    pub endpoint: Option<String>,
    pub credentials: GcsCredentials,
}

/// The source of the credentials for Google Cloud Storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GcsCredentials {
    /// The JSON key of a service account, or the path of its file.
    ServiceAccountKey(Secret),
    /// The metadata server of Compute Engine, or of GKE with Workload Identity.
    Instance,
}

pub(super) fn location(
    config: &NodeConfig,
    path: BucketPath,
    endpoint: Option<String>,
    errors: &mut Vec<ConfigError>,
) -> Option<GcsLocation> {
    let roles = [("instance", GcsCredentials::Instance)];
    Some(GcsLocation {
        bucket: path.bucket,
        prefix: path.prefix,
        endpoint,
        credentials: keys::credentials(config, KEYS, static_credentials, &roles, errors)?,
    })
}

fn static_credentials(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> GcsCredentials {
    GcsCredentials::ServiceAccountKey(Secret::new(keys::required(config, SERVICE_ACCOUNT_KEY, errors)))
}
