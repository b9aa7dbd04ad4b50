//! Subject alternative names: the host names and addresses in a node's certificate.
//!
//! This module must not resolve them.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A host name or IP address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectAltName {
    /// A lowercase host name. The first label may be `*`.
    Dns(String),
    Ip(IpAddr),
}

impl SubjectAltName {
    /// Parses a name. `localhost` also expands to the loopback addresses.
    ///
    /// # Errors
    /// Returns a message if `text` is neither a host name nor an address.
    pub fn expand(text: &str) -> Result<Vec<Self>, String> {
        let item: Self = text.parse()?;
        if item != Self::Dns("localhost".to_owned()) {
            return Ok(vec![item]);
        }
        let [v4, v6] = [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()].map(Self::Ip);
        Ok(vec![item, v4, v6])
    }
}

impl fmt::Display for SubjectAltName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dns(name) => f.write_str(name),
            Self::Ip(address) => address.fmt(f),
        }
    }
}

impl FromStr for SubjectAltName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Ok(address) = bare.unwrap_or(text).parse::<IpAddr>() {
            return Ok(Self::Ip(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        let parts = name.strip_prefix("*.").unwrap_or(&name);
        let is_label = |part: &str| {
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
            let edge = part.starts_with('-') || part.ends_with('-');
            !part.is_empty() && part.len() <= 63 && !edge && part.bytes().all(plain)
        };
        // A name that ends in a number is a mistyped address and cannot be resolved.
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        let has_valid_end = parts.rsplit('.').next().is_some_and(|last| !is_number(last));
        if name.len() <= 253 && parts.split('.').all(is_label) && has_valid_end {
            return Ok(Self::Dns(name));
        }
        Err(format!(
            "{text:?} is not a valid host name or IP address (omit the port, and write international \
             names as xn--…)"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<String> {
        let all = SubjectAltName::expand(text).unwrap();
        all.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn host_names_and_addresses_are_normalized() {
        assert_eq!(read("Broker-1.Example."), ["broker-1.example"]);
        assert_eq!(read("*.brokers.ns.svc"), ["*.brokers.ns.svc"]);
        assert_eq!(read("10.0.0.5"), ["10.0.0.5"]);
        assert_eq!(read("[2001:DB8::1]"), ["2001:db8::1"]);
    }

    #[test]
    fn localhost_expands_to_the_loopback_addresses() {
        assert_eq!(read("localhost"), ["localhost", "127.0.0.1", "::1"]);
        assert_eq!(read("127.0.0.1"), ["127.0.0.1"]);
    }

    #[test]
    fn invalid_host_names_are_rejected() {
        for text in [
            "",
            "*",
            "a b",
            "broker:9092",
            "10.0.0.500",
            "-a",
            "a..b",
            "bröker",
            "a.*.b",
            "fe80::1%eth0",
            "SSL://a",
        ] {
            assert!(SubjectAltName::expand(text).is_err(), "{text:?}");
        }
        assert!(SubjectAltName::expand(&"x".repeat(64)).is_err());
    }
}
