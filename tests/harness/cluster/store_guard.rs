//! Keeps nodes under test away from real object stores and from a cloud's credential services.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;

use anyhow::{Result, ensure};

/// Fails unless a bucket in `properties` has static credentials and a loopback endpoint. A node with such a store
/// inherits only the variables that tests use, so it finds neither the user's credentials nor an HTTP proxy.
pub fn confine(command: &mut Command, properties: &str) -> Result<()> {
    let pairs = properties.lines().filter_map(|line| line.split_once('='));
    let keys: BTreeMap<_, _> = pairs.map(|(key, value)| (key.trim(), value.trim())).collect();
    if keys
        .get("object.store.url")
        .is_none_or(|url| url.starts_with("file://"))
    {
        return Ok(());
    }
    ensure!(
        keys.get("object.store.credentials") == Some(&"static"),
        "a test must set object.store.credentials=static"
    );
    let endpoint = keys.get("object.store.endpoint");
    let address = endpoint.and_then(|url| {
        url.strip_prefix("http://")?
            .split('/')
            .next()?
            .parse::<SocketAddr>()
            .ok()
    });
    ensure!(
        address.is_some_and(|address| address.ip().is_loopback()),
        "a test must set object.store.endpoint=http://127.0.0.1:PORT"
    );
    let is_kept = |name: &str| matches!(name, "PATH" | "RUST_LOG" | "MILLRACE_MUTANT");
    let kept = std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_kept));
    command.env_clear().envs(kept);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_allowed(credentials: &str, endpoint: &str) -> bool {
        let properties = format!(
            "object.store.url=s3://bucket\nobject.store.credentials={credentials}\nobject.store.endpoint={endpoint}"
        );
        confine(&mut Command::new("true"), &properties).is_ok()
    }

    #[test]
    fn only_static_credentials_with_a_loopback_endpoint_are_allowed() {
        assert!(is_allowed("static", "http://127.0.0.1:9000"));
        assert!(!is_allowed("instance", "http://127.0.0.1:9000"));
        assert!(!is_allowed("", "http://127.0.0.1:9000"));
        assert!(!is_allowed("static", ""));
        assert!(!is_allowed("static", "http://127.0.0.1.invalid:9000"));
    }
}
