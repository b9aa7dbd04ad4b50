//! CPU time and memory of local processes, or as reported by metrics endpoints.

use std::net::{SocketAddr, ToSocketAddrs as _, UdpSocket};
use std::time::Duration;

use cli_io::address::Address;
use host::{Process, listening_sockets};
use net::http;

/// Timeout for fetching a metrics page.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(5);

/// The cumulative usage of all monitored processes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Usage {
    /// User and kernel CPU time in seconds.
    pub cpu_seconds: f64,
    /// Current resident memory in bytes.
    pub rss_bytes: u64,
}

/// The source of usage data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UsageSource {
    /// Local processes.
    Processes(Vec<Process>),
    /// Prometheus metrics endpoints.
    Metrics(Vec<Address>),
}

impl UsageSource {
    /// Finds the local processes that listen on these addresses. Remote addresses are ignored.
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

    /// Returns the monitored processes of this machine.
    pub fn processes(&self) -> &[Process] {
        match self {
            Self::Processes(processes) => processes,
            Self::Metrics(_) => &[],
        }
    }

    /// Returns the total usage, or `None` if it is unavailable or nothing is monitored.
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

/// Returns the usage of this process.
pub fn own_usage() -> Option<Usage> {
    process_usage(Process::from_pid(std::process::id()))
}

/// Returns the total memory of these processes in bytes, counting shared pages once.
pub fn total_memory(processes: &[Process]) -> Option<u64> {
    let shares = processes.iter().map(|process| process.pss_bytes());
    shares.sum::<Option<u64>>().filter(|bytes| *bytes > 0)
}

fn is_local(address: &Address) -> bool {
    let resolved = (address.host.as_str(), address.port).to_socket_addrs();
    // An address is local if a socket can be bound to it.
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

/// Fetches the metrics page at `address`.
pub fn scrape(address: &Address) -> Option<String> {
    let response = http::block_on(http::get(
        (&address.host, address.port),
        "/metrics",
        SCRAPE_TIMEOUT,
    ));
    Some(response.ok()?.1)
}

/// Returns the value of a series, given with its labels, from a Prometheus text page.
pub fn metric_value(page: &str, series: &str) -> Option<f64> {
    let mut lines = page.lines();
    let line = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    line.split_whitespace().next()?.parse().ok()
}

/// Reads the standard process metrics that all Prometheus client libraries export.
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
        assert!(usage_source.usage().unwrap().rss_bytes > 0);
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
