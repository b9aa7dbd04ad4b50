//! Serves committed metadata and the quorum status to brokers and tools, from any controller.

use std::sync::Arc;
use std::time::Duration;

use controller_core::feed::FeedItem;
use grpc::v1;
use grpc::v1::follow_event::Event;
use ids::{BrokerId, MetadataOffset, Term};
use metadata::image::Image;
use metadata::internal_topics::InternalTopic;
use metadata::snapshot::SnapshotHeader;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::context::ServiceContext;
use crate::caller_identity::CallerIdentity;
use crate::quorum::MemberStatus;
use crate::snapshot_chunks::snapshot_chunks;

const EVENT_QUEUE_CAPACITY: usize = 16;

/// Serves committed metadata.
pub struct MetadataService(pub Arc<ServiceContext>);

type EventSender = mpsc::Sender<Result<v1::FollowEvent, Status>>;

#[tonic::async_trait]
impl v1::metadata_server::Metadata for MetadataService {
    type FollowStream = ReceiverStream<Result<v1::FollowEvent, Status>>;

    async fn follow(
        &self,
        request: Request<v1::FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        let caller = CallerIdentity::from_request(&request);
        let request = request.into_inner();
        if let Some(broker) = request.broker {
            // A broker reports this status to its operator as the reason why it cannot follow.
            let expected = caller.verify_broker(broker);
            expected.map_err(Status::failed_precondition)?;
        }
        let (events, outbound) = mpsc::channel(EVENT_QUEUE_CAPACITY);
        let context = self.0.clone();
        task::spawn_isolated(async move {
            let closed = events.clone();
            tokio::select! {
                () = MetadataStream { context, events }.run(request) => {}
                // Stop as soon as the follower disconnects.
                () = closed.closed() => {}
            }
        });
        Ok(Response::new(ReceiverStream::new(outbound)))
    }

    async fn status(
        &self,
        _request: Request<v1::StatusRequest>,
    ) -> Result<Response<v1::StatusReply>, Status> {
        Ok(Response::new(status(&self.0)))
    }
}

/// Returns this controller's view of the quorum.
pub(crate) fn status(context: &ServiceContext) -> v1::StatusReply {
    let status = context.quorum.status();
    let peers = context.quorum.peers();
    let image = context.published.image();
    let end = image.next_offset.0;
    let (voters, learners): (Vec<_>, Vec<_>) = context
        .quorum
        .member_statuses()
        .into_iter()
        .partition(|member| member.is_voter);
    let removed = learners.iter().filter(|learner| learner.is_removed);
    let removed = removed.map(|learner| v1::ControllerAddress {
        id: learner.id.0,
        address: learner.address.clone(),
    });
    let removed = removed.collect();
    let pending_voters = pending_voters(context, &learners);
    let mut observers = context.observers.lock().status(context.clock.now());
    for learner in learners {
        observers.extend(learner_status(context, learner));
    }
    v1::StatusReply {
        cluster_id: peers.cluster_id().unwrap_or_default(),
        id: peers.controller_id().0,
        role: status.role.as_str().to_owned(),
        term: status.term.0,
        active: context.inbox.active().is_some(),
        leader: context.active_address(),
        committed_end: end,
        applied_end: end,
        voters: voters
            .into_iter()
            .map(|voter| voter_status(context, voter))
            .collect(),
        learners: pending_voters,
        observers,
        others: peers.others(),
        removed,
        features: grpc::convert::supported_features(),
        min_insync_replicas: Some(context.static_min_isr),
        quarantine: context.quarantine.lock().clone(),
        warnings: peers
            .warnings()
            .into_iter()
            .chain(security_warning(context))
            .collect(),
        founding: peers.founding_id(),
        doubted: context.suspected_brokers.lock().iter().map(|id| id.0).collect(),
        certificate_end_ms: (context.tls_configs.iter())
            .flat_map(|tls| tls.certificates())
            .map(|certificate| certificate.not_after)
            .min(),
        rejected_brokers: context.rejected_brokers(),
        release: grpc::RELEASE.to_owned(),
        directory: peers.directory().to_owned(),
        restarts: super::restart::restarting_nodes(context),
        maintenance_brokers: image.restarts.maintenance.iter().map(|id| id.0).collect(),
        incarnation: context.incarnation.to_string(),
        restart_isr_margin: context.restart_isr_margin,
        cordoned_brokers: cordoned_brokers(&image),
        balancer: super::balancer::status(context),
        security_settings: Some(context.security_settings.clone()),
        stalls: super::balancer::stalls(context),
        node: Some(super::node_report::build(context, &image)),
        findings: super::node_report::findings(context, &image),
        topic_count: topic_count(context, &image),
    }
}

fn pending_voters(context: &ServiceContext, learners: &[MemberStatus]) -> Vec<v1::VoterStatus> {
    let pending = learners.iter().filter(|learner| learner.is_desired_voter);
    pending
        .map(|learner| voter_status(context, learner.clone()))
        .collect()
}

fn security_warning(context: &ServiceContext) -> Option<String> {
    let problem = context
        .security_problem()
        .or_else(|| context.audit.problem())
        .or_else(|| context.plaintext_warning.clone())?;
    Some(format!(
        "controller {}: {problem}",
        context.quorum.peers().controller_id()
    ))
}

/// A controller that has restarted applies the end of its log only once it has a leader. Until then, no topics prove nothing.
fn topic_count(context: &ServiceContext, image: &Image) -> Option<u32> {
    let internal = InternalTopic::ALL
        .into_iter()
        .filter(|topic| image.topic_names.contains_key(topic.name()));
    let count = u32::try_from(image.topics.len() - internal.count()).unwrap_or(u32::MAX);
    (count > 0 || context.quorum.status().leader.is_some()).then_some(count)
}

fn cordoned_brokers(image: &Image) -> Vec<i32> {
    let cordoned = image.brokers.keys().filter(|id| image.is_cordoned(**id));
    cordoned.map(|id| id.0).collect()
}

fn millis(ago: Duration) -> i64 {
    i64::try_from(ago.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the metadata offset of a member's log position.
fn log_end(context: &ServiceContext, member: &MemberStatus) -> Option<i64> {
    let end = context.published.offset_at(member.progress.matched?)?;
    Some(end.0)
}

fn voter_status(context: &ServiceContext, voter: MemberStatus) -> v1::VoterStatus {
    v1::VoterStatus {
        id: voter.id.0,
        log_end: log_end(context, &voter),
        last_fetch_ms: voter.progress.last_response_ago.map(millis),
        last_caught_up_ms: voter.progress.caught_up_ago.map(millis),
        features: grpc::convert::feature_ranges(
            context.quorum.supported_features_of(voter.id).unwrap_or_default(),
        ),
        address: voter.address,
        directory: voter.directory,
    }
}

/// Returns the status of a learner, or `None` if it has never responded.
fn learner_status(context: &ServiceContext, learner: MemberStatus) -> Option<v1::ObserverStatus> {
    Some(v1::ObserverStatus {
        id: learner.id.0,
        log_end: log_end(context, &learner).unwrap_or(0),
        last_fetch_ms: learner.progress.last_response_ago.map(millis)?,
        last_caught_up_ms: learner.progress.caught_up_ago.map(millis),
        directory: learner.directory,
    })
}

struct MetadataStream {
    context: Arc<ServiceContext>,
    events: EventSender,
}

/// The follower has disconnected.
struct Disconnected;

impl MetadataStream {
    async fn run(self, request: v1::FollowRequest) {
        let cluster_id = self.context.quorum.peers().wait_for_cluster_id().await;
        if !request.cluster_id.is_empty() && request.cluster_id != cluster_id {
            let reason = format!(
                "cluster ID mismatch: this is cluster {cluster_id}, not {}",
                request.cluster_id
            );
            // The stream ends here whether or not the send succeeds.
            let _ = self.events.send(Err(Status::failed_precondition(reason))).await;
            return;
        }
        if let Some(broker) = request.broker
            && let Err(refusal) = self.context.check_may_follow(BrokerId(broker), &request).await
        {
            let _ = self
                .events
                .send(Err(Status::failed_precondition(refusal.to_string())))
                .await;
            return;
        }
        let mut position = SnapshotHeader {
            next_offset: MetadataOffset(request.next_offset.max(0)),
            last_term: Term(request.last_term),
        };
        if request.history {
            position = self.send_history().await.unwrap_or(position);
        }
        let observer = request
            .broker
            .map(|broker| ObserverGuard::new(&self.context, broker));
        // A disconnect is the normal end of the stream.
        let _ = self.stream(cluster_id, position, observer.as_ref()).await;
    }

    async fn stream(
        &self,
        cluster_id: String,
        position: SnapshotHeader,
        observer: Option<&ObserverGuard>,
    ) -> Result<(), Disconnected> {
        // Send nothing until the cluster is bootstrapped.
        let founding_id = self.context.quorum.peers().wait_for_founding_id().await;
        let mut updates = self.context.published.updates();
        let mut ticks = tokio::time::interval(self.context.progress_interval);
        let mut subscription = self.context.published.subscribe(position);
        if observer.is_some() {
            subscription.start_with_image();
        }
        self.send(Event::Hello(v1::Hello {
            cluster_id,
            lineage_differs: subscription.lineage_differs(),
            founding: Some(founding_id),
        }))
        .await?;
        loop {
            updates.borrow_and_update();
            match self.context.published.next_item(&mut subscription) {
                FeedItem::Batches(batches) => {
                    for batch in batches {
                        self.send(Event::Batch(batch)).await?;
                    }
                    record_sent(observer, subscription.position());
                }
                FeedItem::Snapshot(image) => self.send_snapshot(&image).await?,
                FeedItem::Resubscribe => {
                    let reason = Status::aborted("the metadata lineage differs; subscribe again");
                    return self.events.send(Err(reason)).await.map_err(|_| Disconnected);
                }
                FeedItem::Nothing => tokio::select! {
                    // The sender lives as long as the context.
                    _ = updates.changed() => {}
                    _ = ticks.tick() => {
                        self.send(Event::Progress(self.progress(subscription.position()))).await?;
                        record_sent(observer, subscription.position());
                    }
                },
            }
        }
    }

    fn progress(&self, position: SnapshotHeader) -> v1::Progress {
        v1::Progress {
            committed_end: position.next_offset.0,
            term: self.context.quorum.status().term.0,
            active: self.context.active_address(),
            voters: self.context.quorum.peers().voters(),
        }
    }

    async fn send(&self, event: Event) -> Result<(), Disconnected> {
        let event = v1::FollowEvent { event: Some(event) };
        self.events.send(Ok(event)).await.map_err(|_| Disconnected)
    }

    async fn send_snapshot(&self, image: &Image) -> Result<(), Disconnected> {
        for chunk in snapshot_chunks(image) {
            self.send(Event::Snapshot(chunk)).await?;
        }
        Ok(())
    }

    /// Sends all retained history, and returns the position at which it ends.
    async fn send_history(&self) -> Option<SnapshotHeader> {
        let (files, end) = self.context.history.read().await?;
        let events = self.events.clone();
        let sending = task::run_blocking(move || {
            let mut kept = files
                .into_iter()
                .flatten()
                .filter(|event| !matches!(event, Event::Progress(_)));
            kept.try_for_each(|event| {
                events
                    .blocking_send(Ok(v1::FollowEvent { event: Some(event) }))
                    .ok()
            })
        });
        sending.await.map(|()| end)
    }
}

/// Lists a broker as an observer and counts its open streams, of which it may briefly have two.
struct ObserverGuard {
    context: Arc<ServiceContext>,
    broker: i32,
}

impl ObserverGuard {
    fn new(context: &Arc<ServiceContext>, broker: i32) -> Self {
        context
            .observers
            .lock()
            .stream_opened(broker, context.clock.now());
        Self {
            context: context.clone(),
            broker,
        }
    }
}

impl Drop for ObserverGuard {
    fn drop(&mut self) {
        self.context.observers.lock().stream_closed(self.broker);
    }
}

/// Records the position sent to an observer.
fn record_sent(observer: Option<&ObserverGuard>, position: SnapshotHeader) {
    let Some(observer) = observer else {
        return;
    };
    let context = &observer.context;
    let end = context.published.image().next_offset.0;
    let now = context.clock.now();
    let sent_end = position.next_offset.0;
    context
        .observers
        .lock()
        .record_sent(observer.broker, sent_end, end, now);
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;

    use super::*;
    use crate::apis::testing::test_context;
    use crate::disk_space::DiskSpace;

    const TEST_TIMEOUT: Duration = Duration::from_secs(60);
    const ITERATIONS: u32 = 20_000;

    /// Regression test: `status` borrowed the active term twice and deadlocked with the driver, which blocked both
    /// controller threads.
    #[tokio::test(flavor = "multi_thread")]
    async fn status_does_not_deadlock_while_leadership_changes() {
        let dir = tempfile::tempdir().unwrap();
        let (leading, active) = watch::channel(None);
        let (_, space) = watch::channel(DiskSpace::Enough);
        let context = test_context(dir.path(), active, space).await;
        let (sender, receiver) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let looked = (0..ITERATIONS).filter(|_| status(&context).id == 1).count();
            // The receiver is gone after a timeout.
            let _ = sender.send(looked);
        });

        std::thread::spawn(move || {
            let mut term = 0;
            while !leading.is_closed() {
                term += 1;
                leading.send_replace((term % 2 == 0).then_some(Term(term)));
            }
        });
        let looked = tokio::task::spawn_blocking(move || receiver.recv_timeout(TEST_TIMEOUT)).await;

        assert_eq!(looked.unwrap(), Ok(ITERATIONS as usize));
    }
}
