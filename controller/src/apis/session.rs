//! Broker sessions: a registration and then heartbeats, on one stream.
//!
//! A message is timestamped when it is read, before any queue (R1.20). Responses are sent in request order. The driver
//! is notified of how a stream ended, and decides what that means.

use std::sync::Arc;
use std::time::Duration;

use controller_core::command::{Command, Heartbeat, HeartbeatReply, RegisterBroker, RejoinBroker, Reply};
use controller_core::liveness::{StreamEnd, StreamId};
use controller_core::refusal::Refusal;
use controller_core::routine_heartbeat::routine_reply;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use grpc::convert::{self, MalformedField};
use grpc::v1;
use grpc::v1::RefusalKind;
use grpc::v1::broker_says::Says as SessionMessage;
use grpc::v1::controller_says::Says;
use ids::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, MetadataOffset, Uuid};
use metadata::rollback::BrokerLineage;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::caller::broker_origin;
use super::context::ServiceContext;
use super::refusal::new_refusal;
use crate::caller_identity::CallerIdentity;

/// The maximum number of responses buffered for a slow broker.
const RESPONSE_QUEUE_CAPACITY: usize = 16;

/// The time after which a routine heartbeat gets its response without the driver, which may be busy with a large decision.
const DRIVER_WAIT_MAX: Duration = Duration::from_millis(100);
/// A leader that its quorum has not acknowledged for this long may have been replaced, and sends no such response.
const ACKNOWLEDGED_WITHIN: Duration = Duration::from_millis(500);

/// The highest valid `min.insync.replicas`. A reported value may be written to the cluster's configuration.
const MIN_ISR_MAX: u32 = i32::MAX.unsigned_abs();

/// The gRPC service for broker sessions.
pub struct SessionService(pub Arc<ServiceContext>);

type PendingResponses = FuturesOrdered<BoxFuture<'static, Says>>;

#[tonic::async_trait]
impl v1::session_server::Session for SessionService {
    type OpenStream = ReceiverStream<Result<v1::ControllerSays, Status>>;

    async fn open(
        &self,
        request: Request<Streaming<v1::BrokerSays>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        let (responses_tx, outbound) = mpsc::channel(RESPONSE_QUEUE_CAPACITY);
        let session = SessionStream {
            claims: CallerIdentity::from_request(&request),
            stream: self.0.inbox.next_stream_id(),
            context: self.0.clone(),
            responses: responses_tx,
        };
        task::spawn(session.run(request.into_inner()));
        Ok(Response::new(ReceiverStream::new(outbound)))
    }
}

struct SessionStream {
    claims: CallerIdentity,
    context: Arc<ServiceContext>,
    stream: StreamId,
    responses: mpsc::Sender<Result<v1::ControllerSays, Status>>,
}

impl SessionStream {
    async fn run(self, mut messages: Streaming<v1::BrokerSays>) {
        let mut active = self.context.inbox.watch_active();
        let active_term = *active.borrow_and_update();
        let mut responses = PendingResponses::new();
        let mut broker = None;
        let end = loop {
            tokio::select! {
                message = messages.message() => match message {
                    Ok(Some(v1::BrokerSays { says: Some(message) })) => {
                        self.record_process(&message, &mut broker);
                        if matches!(message, SessionMessage::Goodbye(_)) {
                            break StreamEnd::Goodbye;
                        }
                        responses.push_back(self.submit(message).await);
                    }
                    Ok(Some(v1::BrokerSays { says: None })) => {}
                    Ok(None) | Err(_) => break StreamEnd::Broken,
                },
                Some(result) = responses.next() => {
                    if !self.send(result).await {
                        break StreamEnd::Broken;
                    }
                }
                changed = active.changed() => {
                    let now = *active.borrow_and_update();
                    if changed.is_err() || (active_term.is_some() && now != active_term) {
                        let active = self.context.active_address();
                        self.send(Says::Moved(v1::Moved { active })).await;
                        break StreamEnd::ClosedLocally;
                    }
                }
            }
        };
        self.context.inbox.stream_closed(self.stream, end).await;
        if end == StreamEnd::Goodbye {
            // Requests from before the goodbye still get their responses.
            while let Some(result) = responses.next().await {
                if !self.send(result).await {
                    return;
                }
            }
        }
    }

    async fn send(&self, response: Says) -> bool {
        self.responses
            .send(Ok(v1::ControllerSays { says: Some(response) }))
            .await
            .is_ok()
    }

    /// Tracks how long the processes of a broker run. A goodbye names no broker, so `sender` keeps it from earlier messages.
    fn record_process(&self, message: &SessionMessage, sender: &mut Option<BrokerId>) {
        let claimed = match message {
            SessionMessage::Register(message) => Some(BrokerId(message.broker)),
            SessionMessage::Heartbeat(message) => Some(BrokerId(message.broker)),
            SessionMessage::Goodbye(_) => *sender,
        };
        let image = self.context.published.image();
        *sender =
            claimed.filter(|id| image.brokers.contains_key(id) && self.claims.verify_broker(id.0).is_ok());
        let Some(broker) = *sender else {
            return;
        };
        let now = self.context.clock.now();
        let mut crash_loops = self.context.crash_loops.lock();
        match message {
            SessionMessage::Register(message) => {
                if let Ok(incarnation) = message.incarnation.parse() {
                    crash_loops.on_registration(broker, incarnation, now);
                }
            }
            SessionMessage::Heartbeat(_) => crash_loops.on_heartbeat(broker, now),
            SessionMessage::Goodbye(message) => crash_loops.on_exit(broker, message.failure.as_deref()),
        }
    }

    /// Records the parts of a heartbeat that are not for the driver.
    fn record_heartbeat(&self, message: &v1::Heartbeat) {
        let context = &self.context;
        let image = context.published.image();
        let is_known = image.brokers.contains_key(&BrokerId(message.broker));
        if is_known && let Some(defaults) = &message.topic_defaults {
            context
                .topic_defaults
                .lock()
                .insert(BrokerId(message.broker), defaults.clone());
        }
        if is_known && message.applied_end >= 0 {
            let end = image.next_offset.0;
            let now = context.clock.now();
            let mut observers = context.observers.lock();
            observers.record_applied(message.broker, message.applied_end, end, now);
        }
    }

    /// Submits a message to the driver, and returns the future response.
    async fn submit(&self, request: SessionMessage) -> BoxFuture<'static, Says> {
        let arrived = self.context.inbox.now();
        let claimed = match &request {
            SessionMessage::Register(message) => self.claims.verify_broker(message.broker),
            SessionMessage::Heartbeat(message) => self.claims.verify_broker(message.broker),
            SessionMessage::Goodbye(_) => Ok(()),
        };
        if let Err(message) = claimed {
            let rejection = new_refusal(RefusalKind::InvalidRegistration, message);
            return Box::pin(async move { Says::Refused(rejection) });
        }
        let context = self.context.clone();
        let (broker, lineage, command) = match request {
            SessionMessage::Register(message) => {
                let lineage = context.broker_lineage(
                    message.broker,
                    message.lineage.as_ref(),
                    message.followed.as_ref(),
                );
                (message.broker, lineage.clone(), registration(message, lineage))
            }
            SessionMessage::Heartbeat(message) => {
                let lineage = context.broker_lineage(message.broker, message.lineage.as_ref(), None);
                self.record_heartbeat(&message);
                (message.broker, lineage, heartbeat(message))
            }
            SessionMessage::Goodbye(_) => unreachable!("a goodbye closes the stream before this point"),
        };
        let command = match command {
            Ok(command) => command,
            Err(problem) => {
                let rejection = new_refusal(RefusalKind::InvalidRegistration, problem.to_string());
                return Box::pin(async move { Says::Refused(rejection) });
            }
        };
        if matches!(command, Command::RejoinBroker(_))
            && let Err(refusal) = context.check_controllers_can_recover().await
        {
            return Box::pin(async move { Says::Refused(context.encode_refusal(&refusal)) });
        }
        let routine = match &command {
            Command::Heartbeat(heartbeat) => {
                routine_reply(&context.published.image(), lineage.as_ref(), heartbeat)
            }
            _ => None,
        };
        let origin = broker_origin(broker, lineage);
        let pending = context
            .inbox
            .submit(command, origin, Some(self.stream), arrived)
            .await;
        Box::pin(async move {
            let result = tokio::select! {
                biased;
                decided = pending.wait() => decided.result,
                Some(reply) = reply_if_driver_is_busy(&context, routine) => Ok(Reply::Heartbeat(reply)),
            };
            response(&context, broker, result)
        })
    }
}

async fn reply_if_driver_is_busy(
    context: &ServiceContext,
    routine: Option<HeartbeatReply>,
) -> Option<HeartbeatReply> {
    let reply = routine?;
    tokio::time::sleep(DRIVER_WAIT_MAX).await;
    // A busy driver has not noticed a lost leadership either.
    let status = context.quorum.status();
    let is_active = context
        .inbox
        .active()
        .is_some_and(|term| status.leader_term() == Some(term));
    let is_acknowledged = status
        .acknowledged_ago
        .is_some_and(|ago| ago < ACKNOWLEDGED_WITHIN);
    (is_active && is_acknowledged).then_some(reply)
}

fn response(context: &ServiceContext, broker: i32, result: Result<Reply, Refusal>) -> Says {
    match &result {
        Ok(_) => {
            context.diverged_brokers.lock().remove(&broker);
        }
        Err(refusal @ Refusal::RolledBack { broker, .. }) => context.record_diverged(*broker, refusal),
        Err(_) => {}
    }
    match result {
        Ok(Reply::Registered { epoch }) => Says::Registered(v1::Registered {
            epoch: epoch.0,
            rejoined: None,
        }),
        Ok(Reply::Rejoined {
            epoch,
            set_aside,
            lineage,
        }) => {
            let founding_id = context.quorum.peers().founding_id().unwrap_or_default();
            let joined = metadata::rollback::BrokerLineage {
                lineage,
                ..Default::default()
            };
            let set_aside = set_aside.iter().map(|id| v1::RejectedLog {
                topic_id: id.topic.to_string(),
                partition: id.index.0,
            });
            Says::Registered(v1::Registered {
                epoch: epoch.0,
                rejoined: Some(v1::Rejoined {
                    lineage: Some(v1::Lineage::new(Some(founding_id), &joined)),
                    set_aside: set_aside.collect(),
                }),
            })
        }
        Ok(Reply::LeaseDenied(denial)) => Says::Heartbeat(v1::HeartbeatReply {
            is_caught_up: true,
            restart_lease_denial: Some(denial.reason),
            ..Default::default()
        }),
        Ok(Reply::Heartbeat(status)) => Says::Heartbeat(v1::HeartbeatReply {
            is_caught_up: status.is_caught_up,
            is_fenced: status.is_fenced,
            should_shut_down: status.should_shut_down,
            restart_lease_denial: None,
            wants_inventory: context.inventories.wants(broker),
        }),
        Ok(other) => Says::Refused(context.encode_refusal(&Refusal::DecisionFailed(format!(
            "unexpected reply to a session request: {other:?}"
        )))),
        Err(refusal) => Says::Refused(context.encode_refusal(&refusal)),
    }
}

fn registration(
    mut message: v1::Register,
    lineage: Option<BrokerLineage>,
) -> Result<Command, MalformedField> {
    let rejoin = message.rejoin.take();
    let registration = register_broker(message)?;
    let Some(rejoin) = rejoin else {
        return Ok(Command::RegisterBroker(registration));
    };
    Ok(Command::RejoinBroker(RejoinBroker {
        registration,
        lineage: lineage.unwrap_or_default(),
        logs: rejoin.try_into()?,
    }))
}

fn register_broker(message: v1::Register) -> Result<RegisterBroker, MalformedField> {
    Ok(RegisterBroker {
        broker: broker_id(message.broker)?,
        cluster_id: Some(message.cluster_id).filter(|id| !id.is_empty()),
        incarnation: IncarnationId(convert::parse_id("incarnation", &message.incarnation)?),
        endpoints: convert_all(message.endpoints)?,
        features: convert_all(message.features)?,
        rack: message.rack,
        has_object_store: message.has_object_store,
        is_ephemeral: message.is_ephemeral,
        static_min_isr: message
            .min_insync_replicas
            .filter(|count| (1..=MIN_ISR_MAX).contains(count)),
        directories: ids("directories", &message.directories, DirectoryId)?,
        previous_epoch: message.previous_epoch.map(BrokerEpoch),
        unserved_incarnations: ids("unserved", &message.unserved, IncarnationId)?,
    })
}

fn heartbeat(message: v1::Heartbeat) -> Result<Command, MalformedField> {
    Ok(Command::Heartbeat(Heartbeat {
        broker: broker_id(message.broker)?,
        epoch: BrokerEpoch(message.epoch),
        applied_end: (message.applied_end >= 0).then_some(MetadataOffset(message.applied_end)),
        want_fence: message.want_fence,
        want_shutdown: message.want_shutdown,
        wants_restart_lease: message.wants_restart_lease,
        offline_directories: ids("offline_directories", &message.offline_directories, DirectoryId)?,
        full_directories: ids("full_directories", &message.full_directories, DirectoryId)?,
        cordoned_directories: message
            .cordoned
            .map(|cordoned| ids("cordoned", &cordoned.ids, DirectoryId))
            .transpose()?,
        log_reports: convert_all(message.logs)?,
        synced_replicas: convert_all(message.synced_replicas)?,
        losses: convert_all(message.losses)?,
        damaged_replicas: convert_all(message.damaged_replicas)?,
        unusable_replicas: message
            .unusable_replicas
            .iter()
            .map(TryInto::try_into)
            .collect::<Result<_, _>>()?,
        witness_reports: message.testimony.into_iter().map(Into::into).collect(),
    }))
}

fn convert_all<M, T: TryFrom<M>>(messages: Vec<M>) -> Result<Vec<T>, T::Error> {
    messages.into_iter().map(T::try_from).collect()
}

fn broker_id(given: i32) -> Result<BrokerId, MalformedField> {
    if given < 0 {
        return Err(MalformedField::new("broker", format!("{given} is negative")));
    }
    Ok(BrokerId(given))
}

fn ids<T>(field: &'static str, texts: &[String], of: fn(Uuid) -> T) -> Result<Vec<T>, MalformedField> {
    texts
        .iter()
        .map(|text| convert::parse_id(field, text).map(of))
        .collect()
}
