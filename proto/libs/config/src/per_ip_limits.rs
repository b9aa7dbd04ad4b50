//! The parser for `max.connections.per.ip.overrides`, the connection limits of individual addresses.
//!
//! This module must not resolve host names.

use core::net::IpAddr;
use std::collections::BTreeMap;

use crate::error::ConfigError;
use crate::keys::MAX_CONNECTIONS_PER_IP_OVERRIDES;
use crate::node::NodeConfig;

/// Parses a list such as `10.0.0.7:100,::1:5` into the connection limit of each address.
///
/// # Errors
/// An entry is malformed.
pub fn parse_per_ip_limits(text: &str) -> Result<BTreeMap<IpAddr, u32>, ConfigError> {
    let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    entries
        .map(|entry| {
            // Split at the last colon, because an IPv6 address contains colons.
            let (address, count) = entry.rsplit_once(':')?;
            let address: IpAddr = address.trim().parse().ok()?;
            let count: i32 = count.trim().parse().ok()?;
            Some((address.to_canonical(), u32::try_from(count).ok()?))
        })
        .collect::<Option<_>>()
        .ok_or_else(|| {
            let allowed = "must be ADDRESS:COUNT entries with counts up to 2147483647, such as \
             10.0.0.7:100,10.0.0.8:50; host names are not resolved";
            MAX_CONNECTIONS_PER_IP_OVERRIDES.out_of_range(text, allowed)
        })
}

pub(crate) fn validate_per_ip_limits(config: &NodeConfig) -> Result<(), ConfigError> {
    parse_per_ip_limits(&config.get(MAX_CONNECTIONS_PER_IP_OVERRIDES).unwrap_or_default()).map(|_| ())
}
