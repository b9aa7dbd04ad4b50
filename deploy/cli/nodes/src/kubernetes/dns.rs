//! Delays a node's start until the cluster DNS returns the address of its new pod.
//!
//! A node that started earlier would rejoin the ISR and allow the next restart while clients and other nodes still
//! connect to the address of its previous pod.

use std::net::IpAddr;
use std::time::Duration;

use clap::Args;
use cli_client::retry::Retry;
use cli_io::duration::seconds_in;
use cli_io::terminal::eprint;

/// Each DNS server has its own cache, so many lookups are needed to reach all of them.
const LOOKUPS_PER_SECOND: u32 = 10;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that Kubernetes takes to publish a new pod. An earlier lookup would get "no such name" cached.
const PUBLISH_DELAY: Duration = Duration::from_secs(2);

/// The DNS options of `locate`.
#[derive(Debug, Args)]
pub struct DnsArgs {
    /// Wait until this fully qualified name resolves to --pod-addresses.
    #[arg(long, value_name = "HOST", requires = "pod_addresses")]
    dns_name: Option<String>,
    /// Also wait until this fully qualified name resolves to any address.
    #[arg(long, value_name = "HOST", requires = "dns_name")]
    bootstrap_name: Option<String>,
    /// The pod's IP addresses.
    #[arg(long, value_name = "IP", value_delimiter = ',')]
    pod_addresses: Vec<IpAddr>,
    /// The time for which every lookup must return the pod's address.
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = seconds_in(0..=86_400))]
    dns_steady: u64,
    /// The time after which the node starts even if its name does not resolve.
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = seconds_in(0..=86_400))]
    dns_timeout: u64,
}

/// Returns when the pod's name resolves steadily, or after the timeout.
pub async fn wait(args: &DnsArgs) {
    let Some(name) = &args.dns_name else { return };
    let lookup = async || lookup_names(name, args.bootstrap_name.as_deref(), resolve).await;
    tokio::time::sleep(PUBLISH_DELAY).await;
    let retry = Retry::every(Duration::from_secs(1) / LOOKUPS_PER_SECOND)
        .with_timeout(Duration::from_secs(args.dns_timeout));
    let needed = args.dns_steady as u32 * LOOKUPS_PER_SECOND;
    match until_steady(&args.pod_addresses, needed, retry, lookup).await {
        Ok(()) => eprint(&format!("{name} resolves to this pod")),
        Err(reason) => eprint(&format!(
            "warning: starting although {reason}; check the cluster DNS"
        )),
    }
}

async fn resolve(name: &str) -> Result<Vec<IpAddr>, String> {
    // With the final dot, the resolver skips the pod's own entry in /etc/hosts.
    let absolute = format!("{}.", name.trim_end_matches('.'));
    match net::resolve(&absolute, 0, LOOKUP_TIMEOUT).await {
        Ok(found) => Ok(found.iter().map(|address| address.ip()).collect()),
        Err(error) => Err(format!("{name} does not resolve: {error}")),
    }
}

/// Returns the addresses of the pod's name, provided that the bootstrap name resolves too. A client that looked that
/// name up before any broker pod existed has left "no such name" in the DNS cache.
async fn lookup_names(
    pod: &str,
    bootstrap: Option<&str>,
    resolve: impl AsyncFn(&str) -> Result<Vec<IpAddr>, String>,
) -> Result<Vec<IpAddr>, String> {
    let addresses = resolve(pod).await?;
    if let Some(bootstrap) = bootstrap {
        resolve(bootstrap).await?;
    }
    Ok(addresses)
}

/// Waits for `needed` consecutive lookups that return only the pod's addresses.
async fn until_steady(
    own: &[IpAddr],
    needed: u32,
    mut retry: Retry,
    mut lookup: impl AsyncFnMut() -> Result<Vec<IpAddr>, String>,
) -> Result<(), String> {
    let mut streak = 0;
    while streak < needed {
        let problem = match lookup().await {
            Ok(found) => (found.iter().find(|address| !own.contains(address)))
                .map(|other| format!("the pod's name still resolves to {other}")),
            Err(reason) => Some(reason),
        };
        match problem {
            None => streak += 1,
            Some(problem) if retry.is_exhausted() => return Err(problem),
            Some(problem) => {
                streak = 0;
                retry.report_waiting(&problem);
            }
        }
        retry.backoff().await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Waits for three good lookups, and returns the unused ones. `n` is the new address, `o` the old one, `-` none.
    async fn remaining(responses: &str) -> Result<&str, String> {
        let (new, old) = (IpAddr::from([192, 0, 2, 2]), IpAddr::from([192, 0, 2, 1]));
        let mut responses = responses.chars();
        let lookup = async || match responses.next().unwrap() {
            'n' => Ok(vec![new]),
            'o' => Ok(vec![old]),
            _ => Err("no such name".to_owned()),
        };
        until_steady(&[new], 3, Retry::every(Duration::ZERO).max_retries(6), lookup).await?;
        Ok(responses.as_str())
    }

    #[tokio::test]
    async fn a_stale_or_failed_lookup_restarts_the_count() {
        assert_eq!(remaining("nnonn-nnno").await, Ok("o"));
    }

    /// Regression: a new cluster was Ready while the DNS cache still had "no such name" for its bootstrap Service.
    #[tokio::test]
    async fn a_lookup_fails_until_the_bootstrap_name_resolves() {
        let own = vec![IpAddr::from([192, 0, 2, 2])];
        let resolve = async |name: &str| match name {
            "pod" => Ok(own.clone()),
            "published" => Ok(vec![IpAddr::from([192, 0, 2, 3])]),
            other => Err(other.to_owned()),
        };
        assert_eq!(
            lookup_names("pod", Some("missing"), &resolve).await,
            Err("missing".to_owned())
        );
        assert_eq!(
            lookup_names("pod", Some("published"), &resolve).await.as_ref(),
            Ok(&own)
        );
    }

    #[tokio::test]
    async fn the_wait_times_out_with_the_stale_address() {
        assert!(remaining("ooooooo").await.unwrap_err().ends_with("192.0.2.1"));
    }
}
