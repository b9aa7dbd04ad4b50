//! Merges each controller's own status with the leader's view of all members.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::address::Address;
use findings::snapshot::{ControllerView, LEADER, QuorumView, RejectedBroker, unresponsive_state};
use grpc::v1::{ObserverStatus, StatusReply, VoterStatus};

use crate::controller_set::{AddressSource, ControllerSet};
use crate::controllers::is_uninitialized;

/// Returns the view.
pub fn merge_statuses(set: &ControllerSet) -> QuorumView {
    let replies = || set.replies().map(|(_, reply)| reply);
    let term = replies().map(|reply| reply.term).max();
    // A deposed leader that has not noticed yet responds with an older term.
    let leader = replies().find(|reply| reply.active && Some(reply.term) == term);
    let newest = leader.or_else(|| replies().max_by_key(|reply| (reply.committed_end, reply.term)));
    let statuses = Statuses::new(set, leader, newest);
    let mut controllers: Vec<ControllerView> = statuses
        .members
        .iter()
        .map(|member| statuses.member(member))
        .collect();
    let mut observers: Vec<ControllerView> = statuses
        .observers()
        .filter_map(|observer| statuses.observer(observer))
        .collect();
    observers.extend(statuses.outsiders(&observers));
    controllers.extend(statuses.unidentified());
    controllers.sort_by_key(|item| (item.id.is_none(), item.id));
    observers.sort_by_key(|item| item.id);
    let warnings: BTreeSet<String> = replies().flat_map(|reply| reply.warnings.clone()).collect();
    // A standby does not learn that a broker was accepted, unless that broker follows it again.
    let current = replies().filter(|reply| leader.is_none_or(|leader| leader.id == reply.id));
    let rejected = current.flat_map(|reply| &reply.rejected_brokers);
    let rejected: BTreeMap<i32, String> = rejected
        .map(|broker| (broker.id, broker.reason.clone()))
        .collect();
    QuorumView {
        leader: leader.map(|leader| leader.id),
        term,
        controllers,
        observers,
        foreign: set.foreign.clone(),
        warnings: warnings.into_iter().chain(statuses.duplicate_ids()).collect(),
        rejected_brokers: (rejected
            .into_iter()
            .map(|(id, reason)| RejectedBroker { id, reason }))
        .collect(),
        is_ambiguous: set.is_ambiguous,
        is_rejected: set.is_rejected(),
        committed_end: leader.map(|leader| leader.committed_end),
        findings: replies()
            .flat_map(|reply| reply.findings.clone())
            .map(Into::into)
            .collect(),
        ..newest.map(StatusReply::quorum_view).unwrap_or_default()
    }
}

struct Statuses<'a> {
    set: &'a ControllerSet,
    leader: Option<&'a StatusReply>,
    /// The leader's reply or, without a leader, the reply with the most metadata.
    newest: Option<&'a StatusReply>,
    /// The current and future voters.
    members: Vec<VoterStatus>,
}

impl<'a> Statuses<'a> {
    fn new(set: &'a ControllerSet, leader: Option<&'a StatusReply>, newest: Option<&'a StatusReply>) -> Self {
        let listed = newest
            .into_iter()
            .flat_map(|reply| reply.voters.iter().chain(&reply.learners));
        let mut members: Vec<VoterStatus> = listed.cloned().collect();
        if members.is_empty() {
            // No controller has a committed voter set, so those that they expect stand in for it.
            let others = set.replies().flat_map(|(_, reply)| &reply.others);
            let expected: BTreeMap<i32, String> = others
                .map(|other| (other.id, other.address.clone()))
                .chain(set.replies().map(|(at, reply)| (reply.id, at.to_string())))
                .collect();
            members.extend(expected.into_iter().map(|(id, address)| VoterStatus {
                id,
                address,
                ..VoterStatus::default()
            }));
        }
        Self {
            set,
            leader,
            newest,
            members,
        }
    }

    /// Returns a controller's reply. Of several with its id, the one from `directory` is the member's.
    fn reply_of(&self, id: i32, directory: &str) -> Option<(&'a Address, &'a StatusReply)> {
        let replies = self.set.replies().filter(|(_, reply)| reply.id == id);
        replies.min_by_key(|(_, reply)| reply.directory != directory)
    }

    /// Returns how far `log_end` is behind the leader's log end offset.
    fn lag(&self, log_end: Option<i64>) -> Option<i64> {
        let leader = self.leader?;
        let own = self.members.iter().find(|member| member.id == leader.id);
        let own = own.and_then(|own| own.log_end).unwrap_or(leader.committed_end);
        log_end.map(|end| (own - end).max(0))
    }

    /// Returns the view of a controller according to its own reply.
    fn reported(&self, address: &Address, reply: &StatusReply) -> ControllerView {
        let is_deposed = reply.role == LEADER && self.leader.is_none_or(|leader| leader.id != reply.id);
        ControllerView {
            address: Some(address.to_string()),
            state: if is_deposed {
                format!("{LEADER} (deposed or without a quorum)")
            } else {
                reply.role.clone()
            },
            ..reply.controller_view(self.set.round_trip.as_ref())
        }
    }

    fn member(&self, member: &VoterStatus) -> ControllerView {
        let learns =
            (self.newest).is_some_and(|reply| reply.learners.iter().any(|learner| learner.id == member.id));
        let unresponsive = self.leader.and_then(|_| unresponsive_state(member.last_fetch_ms));
        let mut view = match self.reply_of(member.id, &member.directory) {
            None => self.member_without_reply(member, unresponsive),
            Some((address, reply)) => {
                let mut view = self.reported(address, reply);
                let is_new_directory = ![&reply.directory, &member.directory].contains(&&String::new())
                    && reply.directory != member.directory;
                if !learns && (is_uninitialized(reply) || is_new_directory) {
                    view.lost_data = true;
                    view.state = "running on an empty or new data directory".to_owned();
                } else if let Some(unresponsive) = unresponsive {
                    view.isolated = true;
                    view.never_fetched = member.last_fetch_ms.is_none();
                    view.state = format!("running, but to the leader {unresponsive}");
                }
                view
            }
        };
        view.learns = learns;
        view.log_end = member.log_end.or(view.log_end);
        view.lag = self.lag(view.log_end);
        view
    }

    /// `unresponsive` is the leader's verdict on the member.
    fn member_without_reply(&self, member: &VoterStatus, unresponsive: Option<String>) -> ControllerView {
        let is_foreign = self
            .set
            .foreign
            .iter()
            .any(|foreign| foreign.address == member.address);
        let mut responses = self.set.responses.iter();
        let failure = responses
            .find(|(address, _)| address.to_string() == member.address)
            .and_then(|(_, response)| response.as_ref().err())
            .map(|reason| format!("not responding: {reason}"));
        let mut never_fetched = false;
        let problem = match (self.leader, self.set.source) {
            _ if is_foreign => Some("replaced by a controller of another cluster".to_owned()),
            (None, _) => failure.or_else(|| Some("not responding".to_owned())),
            (Some(_), AddressSource::Operator) if failure.is_some() => failure,
            (Some(_), _) => {
                never_fetched = member.last_fetch_ms.is_none();
                unresponsive.or(failure)
            }
        };
        ControllerView {
            id: Some(member.id),
            address: Some(member.address.clone()),
            answers: problem.is_none(),
            never_fetched,
            state: problem.unwrap_or_else(|| "not queried".to_owned()),
            ..ControllerView::default()
        }
    }

    fn is_member(&self, id: i32) -> bool {
        self.members.iter().any(|member| member.id == id)
    }

    /// Returns the leader's observers that are controllers. Brokers have no directory.
    fn observers(&self) -> impl Iterator<Item = &'a ObserverStatus> {
        let all = self.leader.into_iter().flat_map(|leader| &leader.observers);
        all.filter(|observer| !observer.directory.is_empty() && !self.is_member(observer.id))
    }

    /// Returns `None` for a controller that was removed and then stopped.
    fn observer(&self, observer: &ObserverStatus) -> Option<ControllerView> {
        let leader = self.leader?;
        let id = observer.id;
        let unresponsive = unresponsive_state(Some(observer.last_fetch_ms));
        if unresponsive.is_some() && leader.removed.iter().any(|removed| removed.id == id) {
            return None;
        }
        let reported = self.reply_of(id, &observer.directory);
        let reported = reported.map(|(address, reply)| self.reported(address, reply));
        let listed = leader.others.iter().find(|other| other.id == id);
        let view = reported.unwrap_or_else(|| ControllerView {
            id: Some(id),
            address: listed.map(|other| other.address.clone()),
            answers: unresponsive.is_none(),
            ..ControllerView::default()
        });
        Some(ControllerView {
            isolated: view.answers && unresponsive.is_some(),
            state: unresponsive.map_or_else(|| "observer".to_owned(), |state| format!("observer, {state}")),
            log_end: Some(observer.log_end),
            lag: self.lag(Some(observer.log_end)),
            ..view
        })
    }

    /// Returns the controllers that respond, but are neither members nor among `observers`.
    fn outsiders(&self, observers: &[ControllerView]) -> Vec<ControllerView> {
        let is_listed =
            |id: i32| self.is_member(id) || observers.iter().any(|observer| observer.id == Some(id));
        let replies = self.set.replies().filter(|(_, reply)| !is_listed(reply.id));
        let by_id: BTreeMap<i32, _> = replies.map(|found| (found.1.id, found)).collect();
        let view = |(address, reply)| ControllerView {
            state: "observer, not replicating from a leader".to_owned(),
            isolated: true,
            ..self.reported(address, reply)
        };
        by_id.into_values().map(view).collect()
    }

    /// Returns the addresses that should have responded, and that no controller lists.
    fn unidentified(&self) -> Vec<ControllerView> {
        if self.set.source == AddressSource::Broker && !self.members.is_empty() {
            return Vec::new();
        }
        // A configured list can still contain observers, and controllers that were removed.
        let is_observer = |id: i32| self.observers().any(|observer| observer.id == id);
        let others = self.leader.into_iter().flat_map(|leader| &leader.others);
        let non_voters = (self.set.replies().flat_map(|(_, reply)| &reply.removed))
            .chain(others.filter(|other| is_observer(other.id)));
        let known: BTreeSet<&String> = (non_voters.map(|controller| &controller.address))
            .chain(self.members.iter().map(|member| &member.address))
            .collect();
        let failed = self.set.responses.iter().filter_map(|(address, response)| {
            let address = Some(address.to_string()).filter(|address| !known.contains(address))?;
            Some(ControllerView {
                address: Some(address),
                state: format!("not responding: {}", response.as_ref().err()?),
                ..ControllerView::default()
            })
        });
        failed.collect()
    }

    /// Returns a warning for each id that is used with two data directories.
    fn duplicate_ids(&self) -> Vec<String> {
        let mut by_id: BTreeMap<i32, BTreeMap<&str, String>> = BTreeMap::new();
        for (address, reply) in self.set.replies() {
            (by_id.entry(reply.id).or_default()).insert(&reply.directory, address.to_string());
        }
        let duplicates = by_id.into_iter().filter(|(_, processes)| processes.len() > 1);
        let warning = |(id, processes): (i32, BTreeMap<&str, String>)| {
            let addresses = processes.into_values().collect::<Vec<_>>().join(" and ");
            format!(
                "the controllers at {addresses} have the same node.id {id}; stop the one that was started last"
            )
        };
        duplicates.map(warning).collect()
    }
}
