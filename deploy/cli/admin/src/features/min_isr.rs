//! Reports what enabling the ELR did to `min.insync.replicas`. It needs only a broker, like the upgrade itself.

use cli_client::client::Client;
use cli_client::describe::{BROKER_RESOURCE, configs_request};
use cli_client::errors::check_error;
use cli_io::error::CliError;
use metadata::feature::MIN_ISR_CONFIG;

/// Returns the cluster-wide value, if one is set.
///
/// # Errors
/// The broker does not respond, or the caller may not read the configuration.
pub async fn cluster_wide(client: &mut Client) -> Result<Option<u32>, CliError> {
    let request = configs_request(
        BROKER_RESOURCE,
        [String::new()],
        Some(&[MIN_ISR_CONFIG.to_owned()]),
    );
    let (_, response) = client.call(4, &request).await?;
    for result in &response.results {
        check_error(result.error_code, result.error_message.as_deref(), "brokers")?;
    }
    let mut configs = response.results.iter().flat_map(|result| &result.configs);
    let found = configs.find(|config| config.name == MIN_ISR_CONFIG);
    Ok(found.and_then(|config| config.value.as_ref()?.parse().ok()))
}

/// Describes the change of the cluster-wide value. `after` is `None` if it could not be read.
pub fn describe_change(before: Option<u32>, after: Option<u32>) -> String {
    let change = match (before, after) {
        (_, None) => "is now one value for all brokers (`millrace config get brokers` shows it)".to_owned(),
        (None, Some(after)) => format!("was set to {after} for all brokers"),
        (Some(before), Some(after)) if before == after => format!("stays at {after} for all brokers"),
        (Some(before), Some(after)) => format!("went from {before} to {after} for all brokers"),
    };
    format!(
        "{MIN_ISR_CONFIG} {change}; any per-broker value was removed, and the nodes' files no longer apply"
    )
}

/// Describes the change for a dry run, which cannot learn the value from a broker.
pub fn describe_dry_run() -> String {
    format!("{MIN_ISR_CONFIG} would become one value for all brokers; --what-if shows which")
}
