//! What processes use: CPU time and memory, of processes on this machine or as metrics tell it.

use std::net::{SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::time::Duration;

use host::{Process, listening_sockets};
use net::http;

use crate::address::Address;

/// How long a metrics page may take.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(5);

/// What was used up to now, by all that is watched.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Usage {
    /// CPU time, in user and kernel, in seconds.
    pub cpu_seconds: f64,
    /// Memory at this moment, in bytes.
    pub rss_bytes: u64,
}

/// Whose use is counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UsageSource {
    /// Processes of this machine.
    Processes(Vec<Process>),
    /// Pages in the Prometheus format.
    Metrics(Vec<Address>),
}

impl UsageSource {
    /// The processes of this machine that listen at these addresses; none where they are elsewhere.
    pub fn listening_on(brokers: &[Address]) -> Self {
        let ports: Vec<u16> = brokers
            .iter()
            .filter(|item| is_local(item))
            .map(|item| item.port)
            .collect();
        let sockets = listening_sockets(&ports);
        let mut found = Process::all();
        found.retain(|process| !sockets.is_empty() && process.owns_any_socket(&sockets));
        Self::Processes(found)
    }

    /// What they have used; none where that cannot be known, or nobody is watched.
    pub fn usage(&self) -> Option<Usage> {
        let usages: Option<Vec<Usage>> = match self {
            Self::Processes(processes) => processes.iter().map(|item| process_usage(*item)).collect(),
            Self::Metrics(endpoints) => endpoints.iter().map(scrape_usage).collect(),
        };
        let usages = usages.filter(|usages| !usages.is_empty())?;
        Some(Usage {
            cpu_seconds: usages.iter().map(|item| item.cpu_seconds).sum(),
            rss_bytes: usages.iter().map(|item| item.rss_bytes).sum(),
        })
    }
}

/// What this process has used.
pub fn own_usage() -> Option<Usage> {
    process_usage(Process::from_pid(std::process::id()))
}

/// The memory of these processes together, in bytes: what they share is counted once.
pub fn total_memory(processes: &[Process]) -> Option<u64> {
    let shares = processes.iter().map(|process| process.pss_bytes());
    shares.sum::<Option<u64>>().filter(|bytes| 0 < *bytes)
}

fn is_local(address: &Address) -> bool {
    let resolved = (address.host.as_str(), address.port).to_socket_addrs();
    // An address is this machine's if a socket can be bound to it.
    let is_bindable = |mut address: SocketAddr| {
        address.set_port(0);
        UdpSocket::bind(address).is_ok()
    };
    resolved.into_iter().flatten().any(is_bindable)
}

fn process_usage(process: Process) -> Option<Usage> {
    let (time, rss_bytes) = process.cpu_and_memory()?;
    Some(Usage {
        cpu_seconds: time.as_secs_f64(),
        rss_bytes,
    })
}

fn scrape_usage(address: &Address) -> Option<Usage> {
    parse_usage(&scrape(address)?)
}

/// The metrics that are served there.
pub fn scrape(address: &Address) -> Option<String> {
    let response = http::block_on(http::get(
        (&address.host, address.port),
        "/metrics",
        SCRAPE_TIMEOUT,
    ));
    Some(response.ok()?.1)
}

/// The value of a series, named with its labels, in a page in the Prometheus format.
pub fn metric_value(page: &str, series: &str) -> Option<f64> {
    let mut lines = page.lines();
    let line = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    line.split_whitespace().next()?.parse().ok()
}

/// What a page in the Prometheus format says under the names that every client library uses.
fn parse_usage(text: &str) -> Option<Usage> {
    Some(Usage {
        cpu_seconds: metric_value(text, "process_cpu_seconds_total")?,
        rss_bytes: metric_value(text, "process_resident_memory_bytes")? as u64,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_is_found_by_its_listening_port() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let usage_source = UsageSource::listening_on(&[Address {
            host: "127.0.0.1".to_owned(),
            port,
        }]);
        assert_eq!(
            usage_source,
            UsageSource::Processes(vec![Process::from_pid(std::process::id())])
        );
        assert!(0 < usage_source.usage().unwrap().rss_bytes);
    }

    #[test]
    fn empty_process_list_has_no_usage() {
        assert_eq!(UsageSource::Processes(vec![]).usage(), None);
    }

    #[test]
    fn usage_is_parsed_from_standard_process_metrics() {
        let page = "# HELP process_cpu_seconds_total x\nprocess_cpu_seconds_total 12.5\n\
                    process_resident_memory_bytes 1.048576e6\n";
        assert_eq!(
            parse_usage(page),
            Some(Usage {
                cpu_seconds: 12.5,
                rss_bytes: 1 << 20
            })
        );
        assert_eq!(parse_usage("up 1\n"), None);
    }
}
