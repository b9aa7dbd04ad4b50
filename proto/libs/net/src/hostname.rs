//! The local host name, and Java-style address formatting.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use dns_lookup::{getaddrinfo, getnameinfo};

/// Returns this machine's canonical host name as Java finds it, or the plain host name as a fallback. It queries the
/// resolver, so it may block.
pub fn canonical_hostname() -> String {
    let hostname = rustix::system::uname().nodename().to_string_lossy().into_owned();
    resolve_canonical(&hostname).unwrap_or(hostname)
}

/// Returns the reverse lookup of a host's first address, if that name resolves back to the address.
fn resolve_canonical(host: &str) -> Option<String> {
    let addresses = |name: &str| {
        let found = getaddrinfo(Some(name), None, None).ok()?;
        Some(
            found
                .filter_map(Result::ok)
                .map(|item| item.sockaddr.ip())
                .collect::<Vec<_>>(),
        )
    };
    let first = *addresses(host)?.first()?;
    let (name, _) = getnameinfo(&SocketAddr::new(first, 0), 0).ok()?;
    let is_a_name = name.parse::<IpAddr>().is_err();
    (is_a_name && addresses(&name)?.contains(&first)).then_some(name)
}

/// Formats an address as Java does for a connection: `/127.0.0.1`, `/0:0:0:0:0:0:0:1`.
pub fn format_like_java(address: IpAddr) -> String {
    match address.to_canonical() {
        IpAddr::V4(address) => format!("/{address}"),
        IpAddr::V6(address) => format!("/{}", expand_ipv6(address)),
    }
}

fn expand_ipv6(address: Ipv6Addr) -> String {
    address.segments().map(|segment| format!("{segment:x}")).join(":")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_shown_as_java_shows_them() {
        for (address, shown) in [
            ("127.0.0.1", "/127.0.0.1"),
            ("::ffff:10.0.0.7", "/10.0.0.7"),
            ("::1", "/0:0:0:0:0:0:0:1"),
            ("2001:db8::a0:1", "/2001:db8:0:0:0:0:a0:1"),
        ] {
            assert_eq!(format_like_java(address.parse().unwrap()), shown);
        }
    }

    #[test]
    fn canonical_hostname_is_not_empty() {
        assert!(!canonical_hostname().is_empty());
    }
}
