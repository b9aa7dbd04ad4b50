//! The identity of a cluster, by which nodes recognize a controller of another cluster at a known address.
//!
//! The cluster ID is not enough: a controller that lost its disk may bootstrap a new cluster with the configured ID. This
//! module must not send requests.

use std::collections::{BTreeMap, BTreeSet};

use tonic::metadata::MetadataMap;
use tonic::{Request, Status};

use crate::v1;

const CLUSTER_ID_HEADER: &str = "millrace-cluster-id";
const FOUNDING_ID_HEADER: &str = "millrace-founding-id";
/// Marks the error with which a controller rejects a call for another cluster.
const FOREIGN_HEADER: &str = "millrace-foreign";

/// What a node knows about its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterIdentity {
    /// Empty if it is unknown.
    pub cluster_id: String,
    /// `None` if it is unknown, and empty if the cluster was bootstrapped by a release without founding IDs.
    pub founding_id: Option<String>,
}

impl ClusterIdentity {
    /// Describes why a controller with identity `other` is not in this cluster, if that is certain.
    #[must_use]
    pub fn difference(&self, other: &ClusterIdentity) -> Option<String> {
        let ours = &self.cluster_id;
        let theirs = &other.cluster_id;
        if !ours.is_empty() && !theirs.is_empty() && ours != theirs {
            return Some(format!("its cluster ID is {theirs}, not {ours}"));
        }
        let ours = self.founding_id.as_deref()?;
        let theirs = other.founding_id.as_deref()?;
        (!theirs.is_empty() && ours != theirs).then(|| {
            let ours = if ours.is_empty() { "unset" } else { ours };
            format!("it has the same cluster ID, but was bootstrapped again: its founding ID is {theirs}, not {ours}")
        })
    }

    /// Wraps a message in a request that only this cluster's controllers accept. Earlier releases ignore the headers.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let headers = [
            (CLUSTER_ID_HEADER, Some(&self.cluster_id)),
            (FOUNDING_ID_HEADER, self.founding_id.as_ref()),
        ];
        for (name, value) in headers {
            if let Some(value) = value.and_then(|value| value.parse().ok()) {
                request.metadata_mut().insert(name, value);
            }
        }
        request
    }

    /// Checks that a request with these headers is for this cluster.
    ///
    /// # Errors
    /// A status that [`is_foreign_rejection`] recognizes. Its message describes this cluster from the caller's side.
    pub fn check_request(&self, headers: &MetadataMap) -> Result<(), Status> {
        let header = |name| Some(headers.get(name)?.to_str().ok()?.to_owned());
        let caller = ClusterIdentity {
            cluster_id: header(CLUSTER_ID_HEADER).unwrap_or_default(),
            founding_id: header(FOUNDING_ID_HEADER),
        };
        let Some(difference) = caller.difference(self) else {
            return Ok(());
        };
        let mut status = Status::failed_precondition(difference);
        status.metadata_mut().insert(FOREIGN_HEADER, 1.into());
        Err(status)
    }
}

impl From<&v1::StatusReply> for ClusterIdentity {
    fn from(reply: &v1::StatusReply) -> Self {
        ClusterIdentity {
            cluster_id: reply.cluster_id.clone(),
            founding_id: reply.founding.clone(),
        }
    }
}

/// Returns true if a controller rejected a call because it belongs to another cluster.
#[must_use]
pub fn is_foreign_rejection(status: &Status) -> bool {
    status.metadata().contains_key(FOREIGN_HEADER)
}

/// The clusters that respond at a node's configured addresses. A node without an identity joins the one that accounts for
/// the most addresses, because a controller that bootstrapped a cluster by mistake lists only itself as a voter.
#[derive(Clone, Debug, Default)]
pub struct ClusterTally {
    /// Each responding address, with its cluster and that cluster's voter addresses.
    replies: BTreeMap<String, (ClusterIdentity, Vec<String>)>,
}

impl ClusterTally {
    /// Records the reply from an address, in place of an earlier one.
    pub fn record(&mut self, address: &str, identity: ClusterIdentity, voters: impl Iterator<Item = String>) {
        self.replies
            .insert(address.to_owned(), (identity, voters.collect()));
    }

    /// Drops the reply from an address.
    pub fn forget(&mut self, address: &str) {
        self.replies.remove(address);
    }

    /// Returns the number of configured addresses at which a cluster responds or has a voter.
    #[must_use]
    pub fn count(&self, identity: &ClusterIdentity, configured: &[String]) -> usize {
        let replies = self
            .replies
            .iter()
            .filter(|(_, (other, _))| identity.difference(other).is_none());
        let addresses: BTreeSet<&String> = replies
            .flat_map(|(address, (_, voters))| voters.iter().chain([address]))
            .collect();
        addresses
            .into_iter()
            .filter(|address| configured.contains(address))
            .count()
    }

    /// Returns the cluster with the highest count, and that count. Between equals, the larger quorum wins.
    #[must_use]
    pub fn best(&self, configured: &[String]) -> Option<(&ClusterIdentity, usize)> {
        let ranked = self.replies.values();
        let ranked =
            ranked.map(|(identity, voters)| (self.count(identity, configured), voters.len(), identity));
        ranked.max().map(|(count, _, identity)| (identity, count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(cluster_id: &str, founding_id: Option<&str>) -> ClusterIdentity {
        ClusterIdentity {
            cluster_id: cluster_id.into(),
            founding_id: founding_id.map(str::to_owned),
        }
    }

    fn is_rejected(caller: &ClusterIdentity, controller: &ClusterIdentity) -> bool {
        let result = controller.check_request(caller.request(()).metadata());
        result.is_err_and(|status| is_foreign_rejection(&status))
    }

    #[test]
    fn request_for_another_cluster_id_or_founding_id_is_rejected() {
        let controller = identity("a", Some("first"));
        assert!(is_rejected(&identity("b", None), &controller));
        assert!(is_rejected(&identity("a", Some("second")), &controller));
        assert!(is_rejected(&identity("a", Some("")), &controller));
        assert!(!is_rejected(&controller, &controller));
    }

    #[test]
    fn unknown_parts_of_an_identity_match_every_cluster() {
        let known = identity("a", Some("first"));
        for unsure in [identity("", None), identity("a", None)] {
            assert!(!is_rejected(&unsure, &known));
            assert!(!is_rejected(&known, &unsure));
        }
        assert!(!is_rejected(&known, &identity("a", Some(""))));
    }

    #[test]
    fn one_member_of_the_configured_quorum_outweighs_a_lone_stranger() {
        let configured = ["x:1", "y:1", "z:1"].map(str::to_owned);
        let (ours, stranger) = (identity("a", Some("first")), identity("a", Some("second")));
        let mut tally = ClusterTally::default();
        tally.record("x:1", stranger.clone(), ["x:1".to_owned()].into_iter());
        assert_eq!(tally.best(&configured), Some((&stranger, 1)));
        tally.record("z:1", ours.clone(), configured.iter().cloned());
        assert_eq!(tally.best(&configured), Some((&ours, 3)));
    }
}
