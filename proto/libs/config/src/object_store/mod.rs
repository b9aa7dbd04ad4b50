//! The settings of a broker's object store.
//!
//! The source of credentials has no default, so a broker never contacts a cloud's metadata service unless configured to.

mod azure;
mod gcs;
mod keys;
mod s3;
pub(super) mod url;

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

pub use self::azure::{AzureCredentials, AzureLocation};
pub use self::gcs::{GcsCredentials, GcsLocation};
use self::keys::{parse_url, reject_keys};
pub use self::s3::{S3Addressing, S3Checksum, S3Credentials, S3Encryption, S3Location, S3Options};
use self::url::{Provider, StoreUrl, parse_endpoint, parse_store_url};
use super::error::ConfigError;
use super::node::{NodeConfig, Role};
use super::tiering::check_local_retention_defaults;
use crate::keys::{
    LOG_DIRS_EPHEMERAL, OBJECT_STORE_CACHE_BYTES, OBJECT_STORE_CREDENTIALS as CREDENTIALS,
    OBJECT_STORE_DELETE_DELAY_MS, OBJECT_STORE_ENDPOINT as ENDPOINT, OBJECT_STORE_SWEEP_INTERVAL_MS,
    OBJECT_STORE_URL as URL, REMOTE_LOG_STORAGE_SYSTEM_ENABLE as SYSTEM_ENABLE,
};
use crate::typed_key::TextKey;

/// The keys that only one kind of store has.
const PROVIDER_KEYS: [(Provider, &[TextKey]); 3] = [
    (Provider::S3, s3::KEYS),
    (Provider::Azure, azure::KEYS),
    (Provider::Gcs, gcs::KEYS),
];

/// The object store that holds the remote segments of tiered topics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectStoreSettings {
    pub location: StoreLocation,
    /// `object.store.cache.bytes`.
    pub cache_bytes: u64,
    /// `object.store.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `object.store.sweep.interval.ms`.
    pub sweep_interval: Duration,
}

/// The location of an object store. It displays as its URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreLocation {
    /// An absolute path.
    Directory(PathBuf),
    S3(S3Location),
    Azure(AzureLocation),
    Gcs(GcsLocation),
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (provider, bucket, prefix) = match self {
            Self::Directory(path) => {
                return write!(f, "file://{}", path.to_string_lossy().replace('%', "%25"));
            }
            Self::S3(s3) => (Provider::S3, &s3.bucket, &s3.prefix),
            Self::Azure(azure) => (Provider::Azure, &azure.container, &azure.prefix),
            Self::Gcs(gcs) => (Provider::Gcs, &gcs.bucket, &gcs.prefix),
        };
        let separator = if prefix.is_empty() { "" } else { "/" };
        write!(f, "{}://{bucket}{separator}{prefix}", provider.scheme())
    }
}

impl ObjectStoreSettings {
    /// Builds the settings from the `object.store.*` keys, whether or not tiered storage is enabled.
    ///
    /// # Errors
    /// Every key that is missing, invalid or in conflict with another.
    pub fn from_config(config: &NodeConfig) -> Result<Self, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let location = location(config, &mut errors);
        if !errors.is_empty() {
            return Err(errors);
        }
        Ok(Self {
            location: location.ok_or(errors)?,
            cache_bytes: config.get(OBJECT_STORE_CACHE_BYTES).unsigned_abs(),
            delete_delay: config.millis(OBJECT_STORE_DELETE_DELAY_MS),
            sweep_interval: config.millis(OBJECT_STORE_SWEEP_INTERVAL_MS),
        })
    }
}

/// Returns the store's settings if tiered storage is enabled.
pub(super) fn enabled_store(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Option<ObjectStoreSettings> {
    if config.get(SYSTEM_ENABLE) {
        errors.extend(check_local_retention_defaults(config).err());
        return ObjectStoreSettings::from_config(config)
            .map_err(|found| errors.extend(found))
            .ok();
    }
    if config.get(LOG_DIRS_EPHEMERAL) {
        let next_step =
            format!("such a broker hosts only diskless topics; set {SYSTEM_ENABLE}=true and {URL}");
        errors.push(LOG_DIRS_EPHEMERAL.conflict("true", next_step));
    }
    // DescribeConfigs also shows unused URLs, so they must not contain credentials either.
    parse_url(config, URL, parse_store_url, errors);
    parse_url(config, ENDPOINT, parse_endpoint, errors);
    None
}

pub(super) fn unused_store_warning(config: &NodeConfig) -> Option<String> {
    let is_unused = config.role() == Role::Broker && config.get(URL).is_some() && !config.get(SYSTEM_ENABLE);
    is_unused.then(|| format!("{URL} has no effect: set {SYSTEM_ENABLE}=true to use the store"))
}

fn location(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<StoreLocation> {
    if config.get(URL).is_none() {
        let next_step = "tiered storage uses no plugin and needs a store: set this key to s3://BUCKET/PREFIX, \
                         az://CONTAINER/PREFIX, gs://BUCKET/PREFIX or file:///ABSOLUTE/PATH";
        errors.push(URL.missing(next_step));
    }
    let (provider, path) = match parse_url(config, URL, parse_store_url, errors)? {
        StoreUrl::Directory(path) => {
            let next_step = format!("{URL} is a directory; remove this key, or use the URL of a bucket");
            reject_keys(config, &[ENDPOINT, CREDENTIALS], &next_step, errors);
            reject_keys_of_others(config, None, errors);
            return Some(StoreLocation::Directory(path));
        }
        StoreUrl::Bucket(provider, path) => (provider, path),
    };
    reject_keys_of_others(config, Some(provider), errors);
    let endpoint = parse_url(config, ENDPOINT, parse_endpoint, errors);
    match provider {
        Provider::S3 => s3::location(config, path, endpoint, errors).map(StoreLocation::S3),
        Provider::Azure => azure::location(config, path, endpoint, errors).map(StoreLocation::Azure),
        Provider::Gcs => gcs::location(config, path, endpoint, errors).map(StoreLocation::Gcs),
    }
}

fn reject_keys_of_others(config: &NodeConfig, own: Option<Provider>, errors: &mut Vec<ConfigError>) {
    for (provider, keys) in PROVIDER_KEYS {
        if own != Some(provider) {
            let next_step = format!(
                "it applies only if {URL} starts with {}://; remove this key",
                provider.scheme()
            );
            reject_keys(config, keys, &next_step, errors);
        }
    }
}
