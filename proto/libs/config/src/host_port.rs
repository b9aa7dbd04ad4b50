//! The `host:port` notation of listeners, controllers and bootstrap servers: `name:9093`, `[::1]:9093`.

/// Formats an address. An IPv6 address gets brackets.
#[must_use]
pub fn format_host_port(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

/// Splits an address, and removes the brackets of an IPv6 address. The host is not validated, and may be empty.
#[must_use]
pub fn split_host_port(address: &str) -> Option<(&str, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    Some((bare.unwrap_or(host), port.parse().ok()?))
}

/// Splits an address from a node's configuration. The host must be empty or valid, with brackets exactly if it is IPv6.
pub(crate) fn split_valid_host_port(address: &str) -> Option<(&str, u16)> {
    split_host_port(address)
        .filter(|(host, _)| is_valid_host(host) && host.contains(':') == address.starts_with('['))
}

/// Returns true if `host` has only the characters of a host name or an IP address.
pub(crate) fn is_valid_host(host: &str) -> bool {
    host.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-%._:".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formatted_address_splits_back() {
        for (host, written_so) in [
            ("controller-1.example", "controller-1.example:9093"),
            ("127.0.0.1", "127.0.0.1:9093"),
            ("::1", "[::1]:9093"),
            ("fe80::1%eth0", "[fe80::1%eth0]:9093"),
        ] {
            assert_eq!(format_host_port(host, 9093), written_so);
            assert_eq!(split_host_port(written_so), Some((host, 9093)));
        }
        assert_eq!(split_host_port("controller-1"), None);
        assert_eq!(split_host_port("controller-1:http"), None);
    }
}
