//! HTTP client for a node's probes and metrics.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use config::split_host_port;
use net::http;

/// Timeout for a response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct HttpResponse {
    pub status: u16,
    pub body: String,
    /// Time from the request to the last byte.
    pub elapsed: Duration,
}

/// Sends a GET for `path` to `address`.
pub fn get(address: &str, path: &str) -> Result<HttpResponse> {
    let started = Instant::now();
    let address = split_host_port(address).with_context(|| format!("{address} is not HOST:PORT"))?;
    let response = http::block_on(http::get(address, path, RESPONSE_TIMEOUT));
    let (status, body) = response.map_err(anyhow::Error::msg)?;
    Ok(HttpResponse {
        status: status.as_u16(),
        body,
        elapsed: started.elapsed(),
    })
}

/// The value of one series of a scrape.
pub fn value(scrape: &str, series: &str) -> Result<f64> {
    let found = scrape
        .lines()
        .find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    Ok(found.with_context(|| format!("no {series}"))?.parse()?)
}

/// Returns the number of series in a scrape.
pub fn series_count(scrape: &str) -> usize {
    let lines = scrape.lines().filter(|line| !line.is_empty());
    lines.filter(|line| !line.starts_with('#')).count()
}

/// Scrapes a node's metrics, as Prometheus does.
pub fn scrape(address: &str) -> Result<HttpResponse> {
    let response = get(address, "/metrics")?;
    ensure!(response.status == 200, "{}: {}", response.status, response.body);
    Ok(response)
}

/// Fails with the node's reason unless it reports ready.
pub fn ready(address: &str) -> Result<()> {
    let response = get(address, "/readyz")?;
    ensure!(
        response.status == 200,
        "{}: {}",
        response.status,
        response.body.trim_end()
    );
    Ok(())
}
