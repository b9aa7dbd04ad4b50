//! Queries controllers and separates those of this cluster from those of others. A controller that lost its disk can
//! bootstrap a cluster of its own at its old address, even with the old cluster ID, and then reports that it is active.
//!
//! The result must not depend on the order of the addresses.

use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::CliError;
use findings::snapshot::ForeignController;
use grpc::v1::{BrokerReport, RelayedStatus, StatusReply};

use super::broker_report::{self, ReportScope};
use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::controllers::{self, StatusResponses, is_other_cluster};
use super::describe;
use super::round_trip::{RoundTrip, timed};
use super::timeout::timeout;

/// Commands that are given the controllers must work without a broker, so they wait only briefly for one.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(3);

/// The cluster that a broker belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterIdentity {
    pub cluster_id: String,
    /// Empty if the cluster has no founding ID, and `None` if the broker does not report it.
    pub founding_id: Option<String>,
}

impl ClusterIdentity {
    /// Returns the identity in a broker's report.
    pub fn from_report(report: &BrokerReport) -> Self {
        Self {
            cluster_id: report.cluster_id.clone(),
            founding_id: report.founding.clone(),
        }
    }

    /// Returns the identity of the first bootstrap broker that responds, if one does.
    pub async fn from_bootstrap(conn_config: &ConnectionConfig) -> Option<Self> {
        let query = async {
            let mut client = Client::connect(conn_config).await.ok()?;
            if let Some(report) = broker_report::fetch(&mut client, ReportScope::Broker).await {
                return Some(Self::from_report(&report));
            }
            let cluster = describe::describe_cluster(&mut client).await.ok()?;
            Some(Self::from_cluster_id(&cluster.cluster_id))
        };
        timeout(IDENTITY_TIMEOUT, query).await.ok()?
    }

    /// Returns the identity of a broker that reports only its cluster ID.
    pub fn from_cluster_id(cluster_id: &str) -> Self {
        Self {
            cluster_id: cluster_id.to_owned(),
            founding_id: None,
        }
    }

    fn excludes(&self, reply: &StatusReply) -> bool {
        let foundings = self.founding_id.as_ref().zip(reply.founding.as_ref());
        (!reply.cluster_id.is_empty() && reply.cluster_id != self.cluster_id)
            || foundings.is_some_and(|(own, theirs)| !theirs.is_empty() && own != theirs)
    }
}

/// The origin of a list of controller addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressSource {
    /// The command line. Every address is expected to respond.
    Operator,
    /// A broker, whose configuration may list controllers that no longer exist.
    Broker,
}

/// The controllers to query, and the cluster that they should belong to.
#[derive(Clone, Debug)]
pub struct ControllerQuery {
    /// Its `brokers` are the addresses of the controllers.
    pub conn_config: ConnectionConfig,
    pub source: AddressSource,
    pub expected: Option<ClusterIdentity>,
}

impl ControllerQuery {
    /// Creates a query for the addresses in `conn_config`, of whichever cluster most of them belong to.
    pub const fn new(conn_config: ConnectionConfig) -> Self {
        Self {
            conn_config,
            source: AddressSource::Operator,
            expected: None,
        }
    }

    /// Creates a query for the controllers of the broker that `client` is connected to.
    ///
    /// # Errors
    /// Fails if the broker does not respond or does not report the addresses.
    pub async fn from_broker(client: &mut Client) -> Result<Self, CliError> {
        let (addresses, expected) = match broker_report::fetch(client, ReportScope::Broker).await {
            Some(report) => (
                Some(reported_addresses(&report)),
                ClusterIdentity::from_report(&report),
            ),
            None => {
                let cluster = describe::describe_cluster(client).await?;
                let addresses = describe::controller_addresses(client, &cluster.brokers).await?;
                (addresses, ClusterIdentity::from_cluster_id(&cluster.cluster_id))
            }
        };
        let missing = || CliError::Failed("the broker does not report the controller addresses".to_owned());
        Ok(Self {
            conn_config: client.conn_config().with_brokers(addresses.ok_or_else(missing)?),
            source: AddressSource::Broker,
            expected: Some(expected),
        })
    }

    /// Queries the controllers, and any others that they list.
    pub async fn run(&self) -> ControllerSet {
        let query = async {
            let mut responses = controllers::query_statuses(&self.conn_config).await;
            controllers::query_discovered(&self.conn_config, &mut responses).await;
            responses
        };
        let (responses, round_trip) = timed(query).await;
        let given = &self.conn_config.brokers;
        ControllerSet {
            round_trip: Some(round_trip),
            ..ControllerSet::new(responses, given, self.source, self.expected.as_ref())
        }
    }
}

fn reported_addresses(report: &BrokerReport) -> Vec<Address> {
    let addresses = report.controller_addresses.iter();
    addresses.filter_map(|address| address.parse().ok()).collect()
}

/// The responses of the queried controllers.
#[derive(Clone, Debug)]
pub struct ControllerSet {
    /// The replies of the controllers that belong to this cluster or to none yet, and the failed requests.
    pub responses: StatusResponses,
    pub foreign: Vec<ForeignController>,
    /// True if nothing shows which of several clusters is meant. All of them are then treated as foreign.
    pub is_ambiguous: bool,
    pub source: AddressSource,
    /// Covers all the requests, if they were timed.
    pub round_trip: Option<RoundTrip>,
}

impl ControllerSet {
    /// Sorts the responses. `given` are the addresses that were known before any controller responded.
    pub fn new(
        responses: StatusResponses,
        given: &[Address],
        source: AddressSource,
        expected: Option<&ClusterIdentity>,
    ) -> Self {
        let is_excluded = |reply: &StatusReply| expected.is_some_and(|identity| identity.excludes(reply));
        let candidates: Vec<(&Address, &StatusReply)> = responses
            .iter()
            .filter_map(|(address, response)| Some((address, response.as_ref().ok()?)))
            .filter(|(_, reply)| !reply.cluster_id.is_empty() && !is_excluded(reply))
            .collect();
        let chosen = choose_cluster(&candidates, given).cloned();
        let is_ambiguous = chosen.is_none() && !candidates.is_empty();
        let cluster_id = (expected.map(|identity| &identity.cluster_id))
            .or(chosen.as_ref().map(|reply| &reply.cluster_id));
        let is_foreign = |reply: &StatusReply| match &chosen {
            Some(chosen) => is_excluded(reply) || is_other_cluster(chosen, reply),
            None => !reply.cluster_id.is_empty(),
        };
        let mut own = Vec::new();
        let mut foreign = Vec::new();
        for (address, response) in responses {
            match response {
                Ok(reply) if is_foreign(&reply) => {
                    // The other members of a foreign cluster are of no interest.
                    if given.contains(&address) || chosen.as_ref().is_some_and(|reply| lists(reply, &address))
                    {
                        foreign.push(ForeignController {
                            id: reply.id,
                            address: address.to_string(),
                            same_cluster_id: Some(&reply.cluster_id) == cluster_id,
                            metadata: reply.metadata_summary(),
                            cluster_id: reply.cluster_id,
                            founding_id: reply.founding,
                        });
                    }
                }
                response => own.push((address, response)),
            }
        }
        Self {
            responses: own,
            foreign,
            is_ambiguous,
            source,
            round_trip: None,
        }
    }

    /// Sorts the responses that a broker has collected.
    pub fn from_report(report: &BrokerReport) -> Self {
        let response = |relayed: &RelayedStatus| {
            let status = relayed.status.clone().ok_or_else(|| relayed.error.clone());
            Some((relayed.address.parse().ok()?, status))
        };
        Self::new(
            report.controllers.iter().filter_map(response).collect(),
            &reported_addresses(report),
            AddressSource::Broker,
            Some(&ClusterIdentity::from_report(report)),
        )
    }

    /// Returns the replies of this cluster's controllers.
    pub fn replies(&self) -> impl Iterator<Item = (&Address, &StatusReply)> {
        let responses = self.responses.iter();
        responses.filter_map(|(address, response)| Some((address, response.as_ref().ok()?)))
    }

    /// Returns true if no controller has replied, but a process at one of the addresses has accepted a connection. A
    /// rejection can take many forms, down to a closed connection, so this recognises silence instead.
    pub fn is_rejected(&self) -> bool {
        const SILENCE: [&str; 8] = [
            "refused",
            "timed out",
            "no response",
            "not respond",
            "unreachable",
            "no route",
            "lookup",
            "resolve",
        ];
        let is_silence = |reason: &String| SILENCE.iter().any(|sign| reason.to_lowercase().contains(sign));
        let mut failures = self
            .responses
            .iter()
            .filter_map(|(_, response)| response.as_ref().err());
        self.replies().next().is_none() && self.foreign.is_empty() && !failures.all(is_silence)
    }

    /// Returns one line for each address that did not give a usable reply.
    pub fn failures(&self) -> Vec<String> {
        let responses = self.responses.iter();
        let failed = responses
            .filter_map(|(address, response)| Some(format!("{address}: {}", response.as_ref().err()?)));
        failed
            .chain(self.foreign.iter().map(ForeignController::problem))
            .collect()
    }
}

/// Returns true if the reply lists a current or future voter at this address.
fn lists(reply: &StatusReply, address: &Address) -> bool {
    let address = address.to_string();
    (reply.voters.iter().chain(&reply.learners)).any(|member| member.address == address)
}

/// Returns a reply of the cluster that the given addresses are meant for, or `None` if two clusters fit equally well.
fn choose_cluster<'a>(replies: &[(&Address, &'a StatusReply)], given: &[Address]) -> Option<&'a StatusReply> {
    let score = |reply: &StatusReply| {
        let is_peer = |address: &Address| {
            (replies.iter()).any(|(at, other)| *at == address && !is_other_cluster(reply, other))
        };
        let claimed = given
            .iter()
            .filter(|address| is_peer(address) || lists(reply, address));
        // A quorum still lists the member that has left it, but that member's own cluster does not list the quorum.
        let displaced = replies.iter().any(|(at, _)| !is_peer(at) && lists(reply, at));
        let responding = given.iter().filter(|address| is_peer(address));
        // A controller without a voter set fits any cluster with its cluster ID, so it cannot represent one.
        (
            !reply.voters.is_empty(),
            claimed.count(),
            displaced,
            responding.count(),
        )
    };
    let all = || replies.iter().map(|(_, reply)| *reply);
    let best = all().max_by_key(|reply| (score(reply), reply.founding.clone()))?;
    let has_rival = all().any(|other| is_other_cluster(best, other) && score(other) == score(best));
    (!has_rival).then_some(best)
}
