//! Model consumers of both protocols, which send requests and react to responses as Kafka's clients do.

use std::collections::BTreeSet;

use bytes::{BufMut as _, Bytes};
use coordinator_shard::ReplyId;
use ids::PartitionId;
use metadata::image::Image;

use super::consumer_fixture::beat;
use crate::consumer_protocol::{encode_assignment, parse_assignment, parse_subscription};
use crate::testing::fixture::{Fixture, GROUP, join, sync};
use crate::{
    ConsumerHeartbeat, Generation, GroupHeartbeat, InstanceId, JoinGroup, JoinedMember, LeaveGroup, MemberId,
    Partitions, Refusal, Reply, Request, SyncGroup, TopicName,
};

/// The number of partitions with which `t` is created.
const INITIAL_SIZE: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Consumer,
    Eager,
    Cooperative,
}

/// The next request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Next {
    /// JoinGroup, or a heartbeat with all fields.
    Join,
    Sync(Vec<(MemberId, Bytes)>),
    /// A heartbeat with the owned partitions.
    Acknowledge,
    Heartbeat,
}

#[derive(Clone, Debug)]
pub struct Client {
    name: String,
    kind: Kind,
    pub instance: Option<InstanceId>,
    pub topics: BTreeSet<TopicName>,
    pub owned: Partitions,
    member: MemberId,
    epoch: Generation,
    next: Next,
    in_flight: Option<ReplyId>,
    /// For the leader of a classic group, the size of `t` that the assignment is known to cover.
    assigned_size: Option<usize>,
    has_synced: bool,
}

impl Client {
    /// Creates a subscriber of `t`.
    pub fn new(name: &str, kind: Kind) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            instance: None,
            topics: ["t".into()].into(),
            owned: Partitions::new(),
            member: if kind == Kind::Consumer { name } else { "" }.into(),
            epoch: Generation::JOIN,
            next: Next::Join,
            in_flight: None,
            assigned_size: None,
            has_synced: false,
        }
    }

    /// Handles the response to the last request if it has arrived, or sends the next request.
    pub fn poll(&mut self, fixture: &mut Fixture) {
        let image = &fixture.shard.services.image;
        match self.in_flight {
            None => self.in_flight = Some(fixture.send(self.next_request(image))),
            Some(to) => {
                if let Some(reply) = fixture.response(to) {
                    self.in_flight = None;
                    self.on_reply(reply.clone(), image);
                }
            }
        }
    }

    /// Abandons the request in flight.
    pub fn disconnect(&mut self) {
        if self.in_flight.take().is_some() && (self.kind == Kind::Consumer || self.next != Next::Heartbeat) {
            self.next = Next::Join;
        }
    }

    /// Restarts a classic static member that has no assignment yet. As in Kafka, a classic rebalance stores the
    /// member's new ID only with the assignment, so a new coordinator would fence it.
    pub fn restart_if_unsynced(&mut self) {
        if self.kind != Kind::Consumer && self.instance.is_some() && !self.has_synced {
            (self.member, self.epoch, self.next) = (MemberId::default(), Generation::JOIN, Next::Join);
        }
    }

    /// Leaves the group. A static member keeps its place.
    pub fn close(self, fixture: &mut Fixture) {
        match (self.kind, self.instance) {
            (Kind::Consumer, instance) => {
                let epoch = if instance.is_some() { -2 } else { -1 };
                fixture.start(ConsumerHeartbeat {
                    instance,
                    ..beat(&self.name, epoch)
                });
            }
            (_, None) => {
                fixture.send(Request::Leave(LeaveGroup {
                    reason: String::new(),
                    group: GROUP.into(),
                    members: vec![(self.member, None)],
                }));
            }
            (_, Some(_)) => {}
        }
    }

    pub fn classic_join(&self, image: &Image) -> JoinGroup {
        let mut subscription = vec![0, 1];
        subscription.put_uint(self.topics.len() as u64, 4);
        for name in &self.topics {
            subscription.put_uint(name.as_str().len() as u64, 2);
            subscription.put(name.as_str().as_bytes());
        }
        subscription.put_i32(-1);
        // An assignment has the same list of partitions, between its version and its user data.
        let owned = encode_assignment(&[], self.owned.iter().copied(), image);
        subscription.put(&owned[2..owned.len() - 4]);
        let mut request = join(&self.name, self.member.as_str());
        request.protocols[0].metadata = subscription.into();
        JoinGroup {
            instance: self.instance.clone(),
            session_timeout_ms: 45_000,
            ..request
        }
    }

    fn next_request(&self, image: &Image) -> Request {
        let (member, instance) = (self.member.clone(), self.instance.clone());
        let is_full = self.next == Next::Join;
        match (self.kind, &self.next) {
            (Kind::Consumer, next) => Request::ConsumerHeartbeat(Box::new(ConsumerHeartbeat {
                instance,
                rebalance_timeout_ms: is_full.then_some(60_000),
                topic_names: is_full.then(|| self.topics.clone()),
                owned: (*next != Next::Heartbeat).then(|| self.owned.clone()),
                ..beat(&self.name, self.epoch.0)
            })),
            (_, Next::Join) => Request::Join(self.classic_join(image)),
            (_, Next::Sync(assignments)) => Request::Sync(SyncGroup {
                instance,
                assignments: assignments.clone(),
                ..sync(member.as_str(), self.epoch, &[])
            }),
            _ => Request::Heartbeat(GroupHeartbeat {
                group: GROUP.into(),
                member,
                instance,
                generation: self.epoch,
            }),
        }
    }

    fn on_reply(&mut self, reply: Reply, image: &Image) {
        let size = partitions_of(&"t".into(), image).count();
        self.next = match reply {
            Reply::ConsumerHeartbeat(Ok(result)) => {
                self.epoch = result.epoch;
                let changed = result.assignment.filter(|assignment| *assignment != self.owned);
                changed.map_or(Next::Heartbeat, |assignment| {
                    self.owned = assignment;
                    Next::Acknowledge
                })
            }
            Reply::Join(Ok(joined)) => {
                let covered = if joined.skip_assignment {
                    INITIAL_SIZE
                } else {
                    size
                };
                self.assigned_size = (joined.leader == joined.member).then_some(covered);
                (self.member, self.epoch) = (joined.member, joined.generation);
                Next::Sync(assign_as_leader(&joined.members, image))
            }
            Reply::Join(Err(error)) if error.reason == Refusal::MemberIdRequired => {
                self.member = error.member;
                Next::Join
            }
            Reply::Sync(Ok(synced)) => {
                let assigned = parse_assignment(&synced.assignment, image).unwrap().partitions;
                let has_revoked = !self.owned.is_subset(&assigned);
                (self.owned, self.has_synced) = (assigned, true);
                if has_revoked { Next::Join } else { Next::Heartbeat }
            }
            Reply::Heartbeat(Ok(())) if self.assigned_size.is_some_and(|covered| covered < size) => {
                Next::Join
            }
            Reply::Heartbeat(Ok(())) => Next::Heartbeat,
            Reply::Join(Err(error)) => self.on_error(error.reason),
            Reply::ConsumerHeartbeat(Err(reason))
            | Reply::Sync(Err(reason))
            | Reply::Heartbeat(Err(reason)) => self.on_error(reason),
            other => panic!("{other:?}"),
        };
        if self.kind == Kind::Eager && self.next == Next::Join {
            self.owned.clear();
        }
    }

    fn on_error(&mut self, reason: Refusal) -> Next {
        match reason {
            Refusal::UnknownMember | Refusal::FencedMemberEpoch | Refusal::IllegalGeneration => {
                self.owned.clear();
                self.epoch = Generation::JOIN;
                if reason == Refusal::UnknownMember && self.kind != Kind::Consumer {
                    (self.member, self.has_synced) = (MemberId::default(), false);
                }
            }
            Refusal::RebalanceInProgress | Refusal::WriteFailed(_) | Refusal::UnreleasedInstance => {}
            fatal => panic!("{fatal:?} stops {self:?}"),
        }
        Next::Join
    }
}

/// Assigns round-robin, and withholds the partitions that another member still owns.
fn assign_as_leader(members: &[JoinedMember], image: &Image) -> Vec<(MemberId, Bytes)> {
    let parse = |member: &JoinedMember| parse_subscription(&member.metadata, image).unwrap();
    let subscriptions: Vec<_> = members.iter().map(parse).collect();
    let mut assigned = vec![Partitions::new(); members.len()];
    for name in subscriptions
        .iter()
        .flat_map(|subscription| &subscription.topics)
        .collect::<BTreeSet<_>>()
    {
        let subscribers = (0..members.len()).filter(|at| subscriptions[*at].topics.contains(name));
        for (partition, at) in partitions_of(name, image).zip(subscribers.cycle()) {
            if (0..members.len()).all(|other| other == at || !subscriptions[other].owned.contains(&partition))
            {
                assigned[at].insert(partition);
            }
        }
    }
    let encode = |(member, partitions): (&JoinedMember, Partitions)| {
        (
            member.member.clone(),
            encode_assignment(&[], partitions.into_iter(), image),
        )
    };
    members.iter().zip(assigned).map(encode).collect()
}

fn partitions_of<'a>(name: &TopicName, image: &'a Image) -> impl Iterator<Item = PartitionId> + use<'a> {
    let topic = image.topic_by_name(name.as_str()).unwrap();
    topic.partitions.keys().map(|&index| PartitionId {
        topic: topic.id,
        index,
    })
}

/// Asserts that no partition has two owners, neither among the clients nor in the coordinator.
pub fn assert_single_owners(fixture: &mut Fixture, clients: &[Client]) {
    let mut consumed = Partitions::new();
    assert!(
        clients
            .iter()
            .flat_map(|client| &client.owned)
            .all(|partition| consumed.insert(*partition)),
        "{clients:?}"
    );
    let members = fixture
        .consumer_group()
        .map(|group| group.members)
        .unwrap_or_default();
    let mut owned = Partitions::new();
    assert!(
        members
            .iter()
            .flat_map(|member| member.current.owned())
            .all(|partition| owned.insert(partition)),
        "{members:?}"
    );
}

/// Runs the clients until they are the only members of a stable group and consume all that they subscribe to. Returns
/// the seconds that this took.
pub fn converge(fixture: &mut Fixture, clients: &mut [Client]) -> u64 {
    const ROUND_S: u64 = 3;
    for round in 0..70 {
        for at in (0..clients.len()).cycle().take(4 * clients.len()) {
            clients[at].poll(fixture);
            fixture.run_job();
            fixture.commit_writes();
            assert_single_owners(fixture, clients);
        }
        if has_converged(fixture, clients) {
            return round * ROUND_S;
        }
        fixture.advance(ROUND_S);
    }
    panic!(
        "no convergence: {clients:?} {:?} {:?}",
        fixture.consumer_group(),
        fixture.describe()
    );
}

fn has_converged(fixture: &mut Fixture, clients: &[Client]) -> bool {
    let consumer = fixture
        .consumer_group()
        .map(|group| (group.state.name(), group.members.len()));
    let group = consumer.or_else(|| {
        fixture
            .describe()
            .map(|group| (group.state.name(), group.members.len()))
    });
    let image = &fixture.shard.services.image;
    let subscribed = |client: &Client| -> Partitions {
        client
            .topics
            .iter()
            .flat_map(|name| partitions_of(name, image))
            .collect()
    };
    let consumed: Partitions = clients.iter().flat_map(|client| client.owned.clone()).collect();
    clients.is_empty()
        || (group == Some(("Stable", clients.len()))
            && consumed == clients.iter().flat_map(subscribed).collect()
            && clients
                .iter()
                .all(|client| client.next == Next::Heartbeat && client.owned.is_subset(&subscribed(client))))
}
