//! The settings of a bucket of Amazon S3 or of a compatible server.

use metadata::secret::Secret;

use super::keys;
use super::url::{BucketPath, has_host_name, is_plain_name};
use crate::error::ConfigError;
use crate::keys::{
    OBJECT_STORE_ACCESS_KEY_ID as ACCESS_KEY_ID, OBJECT_STORE_ENDPOINT as ENDPOINT,
    OBJECT_STORE_REGION as REGION, OBJECT_STORE_S3_ADDRESSING as ADDRESSING,
    OBJECT_STORE_S3_CHECKSUM as CHECKSUM, OBJECT_STORE_S3_ENCRYPTION as ENCRYPTION,
    OBJECT_STORE_S3_KMS_KEY_ID as KMS_KEY_ID, OBJECT_STORE_SECRET_ACCESS_KEY as SECRET_ACCESS_KEY,
    OBJECT_STORE_SESSION_TOKEN as SESSION_TOKEN,
};
use crate::node::NodeConfig;
use crate::typed_key::TextKey;

const STATIC_KEYS: [TextKey; 3] = [ACCESS_KEY_ID, SECRET_ACCESS_KEY, SESSION_TOKEN];

/// The keys that apply to no other kind of store.
pub(super) const KEYS: &[TextKey] = &[
    REGION,
    ACCESS_KEY_ID,
    SECRET_ACCESS_KEY,
    SESSION_TOKEN,
    ADDRESSING,
    CHECKSUM,
    ENCRYPTION,
    KMS_KEY_ID,
];

/// The region that S3-compatible servers expect unless they are configured with another.
const ENDPOINT_REGION: &str = "us-east-1";

/// A bucket of Amazon S3 or of a compatible server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Location {
    pub bucket: String,
    /// Has no leading or trailing slash, and may be empty.
    pub prefix: String,
    /// Starts with `http://` or `https://` and has no trailing slash. `None` means Amazon S3.
    pub endpoint: Option<String>,
    pub region: String,
    pub credentials: S3Credentials,
    pub options: S3Options,
}

/// The source of the credentials for S3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum S3Credentials {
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

/// The choices for which servers and bucket policies differ. `None` selects the default for the endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct S3Options {
    pub addressing: Option<S3Addressing>,
    pub checksum: Option<S3Checksum>,
    pub encryption: Option<S3Encryption>,
    /// Set only with an encryption that uses KMS.
    pub kms_key_id: Option<String>,
}

/// The place of the bucket's name in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum S3Addressing {
    Path,
    VirtualHosted,
}

/// The checksum that an upload carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum S3Checksum {
    None,
    Crc64Nvme,
    Sha256,
}

/// The server-side encryption that an upload requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum S3Encryption {
    S3Managed,
    Kms,
    DualLayerKms,
}

impl S3Encryption {
    /// Returns the value of the header `x-amz-server-side-encryption`, which is also that of the key.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::S3Managed => "AES256",
            Self::Kms => "aws:kms",
            Self::DualLayerKms => "aws:kms:dsse",
        }
    }
}

pub(super) fn location(
    config: &NodeConfig,
    path: BucketPath,
    endpoint: Option<String>,
    errors: &mut Vec<ConfigError>,
) -> Option<S3Location> {
    let roles = [
        ("web-identity", S3Credentials::WebIdentity),
        ("container", S3Credentials::Container),
        ("instance", S3Credentials::Instance),
    ];
    Some(S3Location {
        bucket: path.bucket,
        prefix: path.prefix,
        region: region(config, errors),
        options: options(config, endpoint.as_deref(), errors),
        endpoint,
        credentials: keys::credentials(config, &STATIC_KEYS, static_credentials, &roles, errors)?,
    })
}

fn region(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> String {
    let Some(region) = config.get(REGION) else {
        if config.get(ENDPOINT).is_none() {
            let next_step = format!(
                "set it to the bucket's region, such as eu-west-1, or set {ENDPOINT} for a server other than Amazon S3"
            );
            errors.push(REGION.missing(next_step));
        }
        return ENDPOINT_REGION.to_owned();
    };
    if !is_plain_name(&region) {
        let allowed = "must be the name of a region, such as eu-west-1";
        errors.push(REGION.out_of_range(&region, allowed));
    }
    region
}

fn options(config: &NodeConfig, endpoint: Option<&str>, errors: &mut Vec<ConfigError>) -> S3Options {
    let addressings = [
        ("path", S3Addressing::Path),
        ("virtual-hosted", S3Addressing::VirtualHosted),
    ];
    let checksums = [
        ("crc64nvme", S3Checksum::Crc64Nvme),
        ("sha256", S3Checksum::Sha256),
        ("none", S3Checksum::None),
    ];
    let encryptions = [
        S3Encryption::S3Managed,
        S3Encryption::Kms,
        S3Encryption::DualLayerKms,
    ]
    .map(|encryption| (encryption.name(), encryption));
    let options = S3Options {
        addressing: keys::choice(config, ADDRESSING, &addressings, errors),
        checksum: keys::choice(config, CHECKSUM, &checksums, errors),
        encryption: keys::choice(config, ENCRYPTION, &encryptions, errors),
        kms_key_id: config.get(KMS_KEY_ID),
    };
    keys::require_header_text(config, &[KMS_KEY_ID], errors);
    if matches!(options.encryption, None | Some(S3Encryption::S3Managed)) {
        let next_step = format!("it needs {ENCRYPTION}=aws:kms; set that, or remove this key");
        keys::reject_keys(config, &[KMS_KEY_ID], &next_step, errors);
    }
    if options.addressing == Some(S3Addressing::VirtualHosted) && !endpoint.is_none_or(has_host_name) {
        let next_step =
            format!("the bucket becomes part of the host name, so {ENDPOINT} must not be an IP address");
        errors.push(ADDRESSING.conflict("virtual-hosted", next_step));
    }
    options
}

fn static_credentials(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> S3Credentials {
    keys::require_header_text(config, &[ACCESS_KEY_ID, SESSION_TOKEN], errors);
    S3Credentials::Static {
        access_key_id: keys::required(config, ACCESS_KEY_ID, errors),
        secret_access_key: Secret::new(keys::required(config, SECRET_ACCESS_KEY, errors)),
        session_token: config.get(SESSION_TOKEN).map(Secret::new),
    }
}
