//! The settings of a container of Azure Blob Storage.

use metadata::secret::Secret;

use super::keys;
use super::url::BucketPath;
use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::{
    OBJECT_STORE_AZURE_ACCOUNT as ACCOUNT, OBJECT_STORE_AZURE_ACCOUNT_KEY as ACCOUNT_KEY,
    OBJECT_STORE_AZURE_SAS_TOKEN as SAS_TOKEN, OBJECT_STORE_CREDENTIALS as CREDENTIALS,
};
use crate::node::NodeConfig;
use crate::typed_key::TextKey;

/// The keys that apply to no other kind of store.
pub(super) const KEYS: &[TextKey] = &[ACCOUNT, ACCOUNT_KEY, SAS_TOKEN];

/// A container of a storage account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AzureLocation {
    pub account: String,
    pub container: String,
    /// Has no leading or trailing slash, and may be empty.
    pub prefix: String,
    /// The account's URL, without a trailing slash. `None` means Azure's public cloud.
    pub endpoint: Option<String>,
    pub credentials: AzureCredentials,
}

/// The source of the credentials for Azure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AzureCredentials {
    AccountKey(Secret),
    /// A shared access signature.
    SasToken(Secret),
    /// A federated token file, as with Microsoft Entra Workload ID.
    WebIdentity,
    /// A managed identity, from the instance metadata service.
    Instance,
}

pub(super) fn location(
    config: &NodeConfig,
    path: BucketPath,
    endpoint: Option<String>,
    errors: &mut Vec<ConfigError>,
) -> Option<AzureLocation> {
    let roles = [
        ("web-identity", AzureCredentials::WebIdentity),
        ("instance", AzureCredentials::Instance),
    ];
    Some(AzureLocation {
        account: account(config, errors),
        container: path.bucket,
        prefix: path.prefix,
        endpoint,
        credentials: keys::credentials(
            config,
            &[ACCOUNT_KEY, SAS_TOKEN],
            static_credentials,
            &roles,
            errors,
        )?,
    })
}

fn account(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> String {
    let Some(account) = config.get(ACCOUNT) else {
        errors.push(ACCOUNT.missing("set it to the name of the container's storage account"));
        return String::new();
    };
    if !(3..=24).contains(&account.len()) || !account.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        // A connection string has the account key in it, so the error omits the value.
        let allowed = "must be the name of a storage account alone: 3 to 24 letters and digits";
        errors.push(ConfigError::new(
            ACCOUNT.name,
            None,
            ConfigErrorKind::OutOfRange,
            allowed,
        ));
    }
    account.to_ascii_lowercase()
}

fn static_credentials(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> AzureCredentials {
    keys::require_header_text(config, &[ACCOUNT_KEY, SAS_TOKEN], errors);
    if let Some(token) = config.get(SAS_TOKEN) {
        let next_step = format!("{SAS_TOKEN} is set too; remove one of them");
        keys::reject_keys(config, &[ACCOUNT_KEY], &next_step, errors);
        return AzureCredentials::SasToken(Secret::new(token));
    }
    let key = config.get(ACCOUNT_KEY).unwrap_or_else(|| {
        let next_step = format!("set it or {SAS_TOKEN}, because {CREDENTIALS} is static");
        errors.push(ACCOUNT_KEY.missing(next_step));
        String::new()
    });
    AzureCredentials::AccountKey(Secret::new(key))
}
