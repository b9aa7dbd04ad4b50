//! The settings of a broker's object store.
//!
//! The source of credentials has no default, so a broker never contacts a cloud's metadata service unless configured to.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use super::error::{ConfigError, ConfigErrorKind};
use super::node::{NodeConfig, Role};
use super::store_url::{StoreUrl, is_plain_name, parse_endpoint, parse_store_url};
use super::tiering::check_local_retention_defaults;
use crate::secret::Secret;

pub(super) const SYSTEM_ENABLE: &str = "remote.log.storage.system.enable";
pub(super) const URL: &str = "object.store.url";
const ENDPOINT: &str = "object.store.endpoint";
const REGION: &str = "object.store.region";
const CREDENTIALS: &str = "object.store.credentials";
const ACCESS_KEY_ID: &str = "object.store.access.key.id";
const SECRET_ACCESS_KEY: &str = "object.store.secret.access.key";
const SESSION_TOKEN: &str = "object.store.session.token";
const STATIC_KEYS: [&str; 3] = [ACCESS_KEY_ID, SECRET_ACCESS_KEY, SESSION_TOKEN];

/// The region that S3-compatible servers expect unless they are configured with another.
const ENDPOINT_REGION: &str = "us-east-1";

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
}

/// A bucket of Amazon S3 or of a compatible server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Location {
    pub bucket: String,
    /// Has no leading or trailing slash, and may be empty.
    pub prefix: String,
    /// Starts with `http://` or `https://` and has no trailing slash. `None` means Amazon S3.
    pub endpoint: Option<String>,
    pub region: String,
    pub credentials: StoreCredentials,
}

/// The source of the credentials for S3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreCredentials {
    /// Keys from the configuration.
    Static {
        access_key_id: String,
        secret_access_key: Secret,
        session_token: Option<Secret>,
    },
    /// A role that is assumed with a token file, as with IRSA.
    WebIdentity,
    /// The credentials endpoint of ECS or EKS Pod Identity.
    Container,
    /// The instance metadata service.
    Instance,
}

impl fmt::Display for StoreLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory(path) => write!(f, "file://{}", path.to_string_lossy().replace('%', "%25")),
            Self::S3(s3) if s3.prefix.is_empty() => write!(f, "s3://{}", s3.bucket),
            Self::S3(s3) => write!(f, "s3://{}/{}", s3.bucket, s3.prefix),
        }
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
            cache_bytes: config.integer("object.store.cache.bytes").unsigned_abs(),
            delete_delay: config.millis("object.store.delete.delay.ms"),
            sweep_interval: config.millis("object.store.sweep.interval.ms"),
        })
    }
}

/// Returns the store's settings if tiered storage is enabled.
pub(super) fn enabled_store(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Option<ObjectStoreSettings> {
    if config.boolean(SYSTEM_ENABLE) {
        errors.extend(check_local_retention_defaults(config).err());
        return ObjectStoreSettings::from_config(config)
            .map_err(|found| errors.extend(found))
            .ok();
    }
    if config.boolean("log.dirs.ephemeral") {
        let next_step =
            format!("such a broker hosts only diskless topics; set {SYSTEM_ENABLE}=true and {URL}");
        errors.push(ConfigError::conflict("log.dirs.ephemeral", "true", next_step));
    }
    // DescribeConfigs also shows unused URLs, so they must not contain credentials either.
    parse_url(config, URL, parse_store_url, errors);
    parse_url(config, ENDPOINT, parse_endpoint, errors);
    None
}

pub(super) fn unused_store_warning(config: &NodeConfig) -> Option<String> {
    let is_unused =
        config.role() == Role::Broker && config.text(URL).is_some() && !config.boolean(SYSTEM_ENABLE);
    is_unused.then(|| format!("{URL} has no effect: set {SYSTEM_ENABLE}=true to use the store"))
}

fn location(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<StoreLocation> {
    if config.text(URL).is_none() {
        let next_step = "tiered storage uses no plugin and needs a store: set this key to s3://BUCKET/PREFIX or \
                         file:///ABSOLUTE/PATH";
        errors.push(ConfigError::missing(URL, next_step));
    }
    match parse_url(config, URL, parse_store_url, errors)? {
        StoreUrl::Directory(path) => {
            let next_step = format!("{URL} is a directory; remove this key, or use an s3:// URL");
            reject_keys(config, &[ENDPOINT, REGION, CREDENTIALS], &next_step, errors);
            reject_keys(config, &STATIC_KEYS, &next_step, errors);
            Some(StoreLocation::Directory(path))
        }
        StoreUrl::S3 { bucket, prefix } => Some(StoreLocation::S3(S3Location {
            bucket,
            prefix,
            endpoint: parse_url(config, ENDPOINT, parse_endpoint, errors),
            region: region(config, errors),
            credentials: credentials(config, errors)?,
        })),
    }
}

fn parse_url<T>(
    config: &NodeConfig,
    key: &str,
    parse: fn(&str) -> Result<T, &'static str>,
    errors: &mut Vec<ConfigError>,
) -> Option<T> {
    let text = config.text(key)?;
    // Userinfo and queries may contain secrets.
    let shown = Some(text.as_str()).filter(|text| !text.contains(['@', '?']));
    let report = |allowed| errors.push(ConfigError::new(key, shown, ConfigErrorKind::OutOfRange, allowed));
    parse(&text).map_err(report).ok()
}

fn region(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> String {
    let Some(region) = config.text(REGION) else {
        if config.text(ENDPOINT).is_none() {
            let next_step = format!(
                "set it to the bucket's region, such as eu-west-1, or set {ENDPOINT} for a server other than Amazon S3"
            );
            errors.push(ConfigError::missing(REGION, next_step));
        }
        return ENDPOINT_REGION.to_owned();
    };
    if !is_plain_name(&region) {
        let allowed = "must be the name of a region, such as eu-west-1";
        errors.push(ConfigError::new(
            REGION,
            Some(&region),
            ConfigErrorKind::OutOfRange,
            allowed,
        ));
    }
    region
}

fn credentials(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<StoreCredentials> {
    let mode = config.text(CREDENTIALS).unwrap_or_default().to_ascii_lowercase();
    let credentials = match mode.as_str() {
        "static" => return Some(static_credentials(config, errors)),
        "web-identity" => StoreCredentials::WebIdentity,
        "container" => StoreCredentials::Container,
        "instance" => StoreCredentials::Instance,
        other => {
            let kind = if other.is_empty() {
                ConfigErrorKind::Missing
            } else {
                ConfigErrorKind::OutOfRange
            };
            let next_step = format!(
                "set it to static (with {ACCESS_KEY_ID} and {SECRET_ACCESS_KEY}), web-identity, container or instance"
            );
            // The key's name invites a secret as its value, so the error omits the value.
            errors.push(ConfigError::new(CREDENTIALS, None, kind, next_step));
            return None;
        }
    };
    let next_step = format!("{CREDENTIALS} is {mode}; remove this key, or set {CREDENTIALS}=static");
    reject_keys(config, &STATIC_KEYS, &next_step, errors);
    Some(credentials)
}

fn static_credentials(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> StoreCredentials {
    for key in [ACCESS_KEY_ID, SESSION_TOKEN] {
        // Both are sent in HTTP headers.
        if config
            .text(key)
            .is_some_and(|text| text.contains(|c: char| !c.is_ascii_graphic()))
        {
            let allowed = "must be ASCII text without spaces or line breaks";
            errors.push(ConfigError::new(key, None, ConfigErrorKind::OutOfRange, allowed));
        }
    }
    let mut required = |key| {
        config.text(key).unwrap_or_else(|| {
            errors.push(ConfigError::missing(
                key,
                format!("set it, because {CREDENTIALS} is static"),
            ));
            String::new()
        })
    };
    StoreCredentials::Static {
        access_key_id: required(ACCESS_KEY_ID),
        secret_access_key: Secret::new(required(SECRET_ACCESS_KEY)),
        session_token: config.text(SESSION_TOKEN).map(Secret::new),
    }
}

fn reject_keys(config: &NodeConfig, keys: &[&str], next_step: &str, errors: &mut Vec<ConfigError>) {
    let provided = keys.iter().filter(|key| config.text(key).is_some());
    errors.extend(provided.map(|key| ConfigError::new(key, None, ConfigErrorKind::Conflict, next_step)));
}
