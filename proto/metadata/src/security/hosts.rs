//! Matching of ACL hosts.
//!
//! This module must not resolve host names, because an ACL must mean the same on every node.

use core::net::IpAddr;

use super::acl::WILDCARD;

/// Returns true if an ACL's `host` matches an address (R4.54). As in Kafka, a host that is neither an address nor a
/// range matches nothing.
pub(super) fn host_matches(host: &str, client_address: IpAddr) -> bool {
    if host == WILDCARD {
        return true;
    }
    match host.split_once('/') {
        None => host
            .parse()
            .is_ok_and(|address: IpAddr| address.to_canonical() == client_address.to_canonical()),
        Some(_) => parse_cidr(host).is_some_and(|range| range.contains(client_address)),
    }
}

/// The kind of an ACL's host field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostKind {
    /// `*`, a single address, or a host name, which matches nothing.
    Plain,
    /// A CIDR range.
    Range,
    /// Not valid in an ACL (R4.51).
    Malformed,
}

impl HostKind {
    /// Classifies a host string.
    #[must_use]
    pub fn classify(host: &str) -> HostKind {
        match host {
            "" => HostKind::Malformed,
            host if !host.contains('/') => HostKind::Plain,
            host if parse_cidr(host).is_some() => HostKind::Range,
            _ => HostKind::Malformed,
        }
    }
}

/// A range of addresses with a common prefix of `bits` bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CidrRange {
    base: IpAddr,
    bits: u32,
}

/// Parses `address/bits`.
fn parse_cidr(text: &str) -> Option<CidrRange> {
    let (base, bits) = text.split_once('/')?;
    let base = base.parse::<IpAddr>().ok()?.to_canonical();
    let is_number = !bits.is_empty() && bits.bytes().all(|byte| byte.is_ascii_digit());
    let bits = is_number.then(|| bits.parse().ok())??;
    let width = if base.is_ipv4() { 32 } else { 128 };
    (bits <= width).then_some(CidrRange { base, bits })
}

impl CidrRange {
    fn contains(self, address: IpAddr) -> bool {
        match (self.base, address.to_canonical()) {
            (IpAddr::V4(base), IpAddr::V4(address)) => {
                let differing = base.to_bits() ^ address.to_bits();
                differing.checked_shr(32 - self.bits).unwrap_or(0) == 0
            }
            (IpAddr::V6(base), IpAddr::V6(address)) => {
                let differing = base.to_bits() ^ address.to_bits();
                differing.checked_shr(128 - self.bits).unwrap_or(0) == 0
            }
            _ => false,
        }
    }
}
