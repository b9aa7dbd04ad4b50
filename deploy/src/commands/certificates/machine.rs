//! Names and addresses under which a node is dialled, as its certificate has them.
//!
//! Must not: ask anybody whether they exist.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A name or an address.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Machine {
    /// A name, in small letters; `*` may stand for its first part.
    Name(String),
    /// An address.
    Address(IpAddr),
}

impl Machine {
    /// All that is meant by one word: `localhost` is also what it stands for.
    ///
    /// # Errors
    /// A sentence, where it is neither a name nor an address.
    pub fn read(text: &str) -> Result<Vec<Self>, String> {
        let one: Self = text.parse()?;
        let is_local = one == Self::Name("localhost".to_owned());
        let also = [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()].map(Self::Address);
        let also = also.into_iter().filter(|_| is_local);
        Ok(std::iter::once(one).chain(also).collect())
    }
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Address(address) => address.fmt(f),
        }
    }
}

impl FromStr for Machine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        if let Ok(address) = bare.unwrap_or(text).parse::<IpAddr>() {
            return Ok(Self::Address(address));
        }
        let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
        let parts = name.strip_prefix("*.").unwrap_or(&name);
        let is_part = |part: &str| {
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
            let edge = part.starts_with('-') || part.ends_with('-');
            !part.is_empty() && part.len() <= 63 && !edge && part.bytes().all(plain)
        };
        // A name that ends in a number is an address that was mistyped: nothing resolves it.
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        let ends_well = parts.rsplit('.').next().is_some_and(|last| !is_number(last));
        if name.len() <= 253 && parts.split('.').all(is_part) && ends_well {
            return Ok(Self::Name(name));
        }
        Err(format!(
            "{text:?} is no host name and no address (without a port; other alphabets as xn--…)"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<String> {
        let all = Machine::read(text).unwrap();
        all.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn names_and_addresses_are_taken_as_they_are_dialled() {
        assert_eq!(read("Broker-1.Example."), ["broker-1.example"]);
        assert_eq!(read("*.brokers.ns.svc"), ["*.brokers.ns.svc"]);
        assert_eq!(read("10.0.0.5"), ["10.0.0.5"]);
        assert_eq!(read("[2001:DB8::1]"), ["2001:db8::1"]);
    }

    #[test]
    fn localhost_is_also_what_it_stands_for() {
        assert_eq!(read("localhost"), ["localhost", "127.0.0.1", "::1"]);
        assert_eq!(read("127.0.0.1"), ["127.0.0.1"]);
    }

    #[test]
    fn what_cannot_be_dialled_is_refused() {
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
            assert!(Machine::read(text).is_err(), "{text:?}");
        }
        assert!(Machine::read(&"x".repeat(64)).is_err());
    }
}
