//! Parses `host:port` addresses from the command line.

use std::fmt;
use std::str::FromStr;

use config::{format_host_port, split_host_port};

/// A host and port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// A name, an IPv4 address, or an IPv6 address without its brackets.
    pub host: String,
    /// The port, never 0.
    pub port: u16,
}

impl Address {
    /// Returns the host as it appears in certificates: an IPv6 address loses its zone (`fe80::1%eth0`).
    pub fn tls_server_name(&self) -> &str {
        match self.host.split_once('%') {
            Some((address, _)) if address.contains(':') => address,
            _ => &self.host,
        }
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bad = || format!("invalid address {text:?}: expected HOST:PORT, with a port from 1 to 65535");
        // Accept the forms used in advertised.listeners, controller.quorum.voters and URLs.
        let text = text.split_once("://").map_or(text, |(_, address)| address).trim();
        let voter = text.split_once('@').filter(|(id, _)| id.parse::<i32>().is_ok());
        let text = voter.map_or(text, |(_, address)| address);
        let (host, port) = split_host_port(text.trim_end_matches('/')).ok_or_else(bad)?;
        let lacks_brackets = host.contains(':') && !text.starts_with('[');
        if host.is_empty() || port == 0 || lacks_brackets {
            return Err(bad());
        }
        Ok(Self {
            host: host.to_owned(),
            port,
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_host_port(&self.host, self.port))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_round_trips_through_display() {
        for text in [
            "127.0.0.1:9092",
            "broker-1.example:1",
            "broker-1.example.:1",
            "[::1]:65535",
            "[fe80::1%eth0]:9092",
        ] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn an_address_may_be_copied_from_a_configuration() {
        for text in [
            "PLAINTEXT://a:1",
            "SASL_SSL://a:1",
            "http://a:1/",
            "101@a:1",
            " a:1\r\n",
        ] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), "a:1");
        }
    }

    #[test]
    fn tls_server_name_omits_the_ipv6_zone() {
        for (text, name) in [
            ("[fe80::1%eth0]:1", "fe80::1"),
            ("[::1]:1", "::1"),
            ("broker.example.:1", "broker.example."),
        ] {
            assert_eq!(text.parse::<Address>().unwrap().tls_server_name(), name);
        }
    }

    #[test]
    fn invalid_addresses_are_rejected() {
        for text in [
            "",
            "broker",
            ":9092",
            "broker:",
            "broker:0",
            "broker:99999",
            "::1:9092",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text:?}");
        }
    }
}
