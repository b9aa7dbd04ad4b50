//! A fake single-node controller without a quorum. It commits registrations and topics at once, without validation, and
//! streams the records. That is enough for a broker to run.
#![allow(
    clippy::unwrap_used,
    reason = "these functions are parts of tests, and fail as tests do"
)]

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use grpc::v1;
use grpc::v1::admin_server::{Admin, AdminServer};
use grpc::v1::metadata_server::{Metadata, MetadataServer};
use grpc::v1::session_server::{Session, SessionServer};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, PartitionEpoch,
    PartitionId, PartitionIndex, ProducerId, Term, TopicId, Uuid,
};
use metadata::batch::{MetadataBatch, Provenance};
use metadata::image::{Image, Partition};
use metadata::record::{
    BrokerRegistered, BrokerRegistrationChanged, ConfigResource, Endpoint, LeaderRecovery, LevelRange,
    PartitionCreated, Record, SecurityProtocol,
};
use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_stream::wrappers::{TcpListenerStream, UnboundedReceiverStream};
use tokio_stream::{Stream, StreamExt};
use tonic::{Request, Response, Status, Streaming};

const CLUSTER: &str = "shell-test";

/// A topic that this controller always rejects as if its disk were full.
pub const DISK_FULL_TOPIC: &str = "too-much";

struct State {
    image: Image,
    batches: Vec<MetadataBatch>,
}

/// The fake controller. Clones share state.
#[derive(Clone)]
pub struct FakeController {
    state: Arc<Mutex<State>>,
    end: Arc<watch::Sender<i64>>,
    /// The registration requests received.
    registrations: Arc<watch::Sender<Vec<v1::Register>>>,
    /// The number of controlled shutdown requests received.
    shutdown_requests: Arc<watch::Sender<usize>>,
    /// If set, registrations and heartbeats get no response.
    is_unresponsive: Arc<AtomicBool>,
    /// If set, no controlled shutdown is approved.
    denies_shutdown: Arc<AtomicBool>,
}

impl FakeController {
    /// Serves on a free loopback port until the test ends, and returns the port.
    pub async fn start() -> (FakeController, u16) {
        let controller = FakeController {
            state: Arc::new(Mutex::new(State {
                image: Image::default(),
                batches: Vec::new(),
            })),
            end: Arc::new(watch::Sender::new(0)),
            registrations: Arc::default(),
            shutdown_requests: Arc::default(),
            is_unresponsive: Arc::default(),
            denies_shutdown: Arc::default(),
        };
        controller.append(metadata::feature::bootstrap_records(1, &[]));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let served = controller.clone();
        tokio::spawn(async move {
            tonic::transport::Server::builder()
                .add_service(MetadataServer::new(served.clone()))
                .add_service(SessionServer::new(served.clone()))
                .add_service(AdminServer::new(served))
                .serve_with_incoming(TcpListenerStream::new(listener))
                .await
                .unwrap();
        });
        (controller, port)
    }

    /// Stops responding to registrations and heartbeats.
    pub fn stop_responding(&self) {
        self.is_unresponsive.store(true, Ordering::SeqCst);
    }

    /// Stops approving controlled shutdowns.
    pub fn deny_shutdowns(&self) {
        self.denies_shutdown.store(true, Ordering::SeqCst);
    }

    /// Fences every broker. A broker is unfenced again by its next heartbeat, if that gets a response.
    pub fn fence_all(&self) {
        let brokers = self.state.lock().image.brokers.clone();
        let fenced = brokers.iter().map(|(id, broker)| {
            Record::BrokerRegistrationChanged(BrokerRegistrationChanged {
                broker: *id,
                epoch: broker.epoch,
                fenced: Some(true),
                in_controlled_shutdown: None,
                directories: None,
            })
        });
        self.append(fenced.collect());
    }

    /// Waits for `count` controlled shutdown requests.
    pub async fn wait_for_shutdown_requests(&self, count: usize) {
        let mut requests = self.shutdown_requests.subscribe();
        requests.wait_for(|requests| count <= *requests).await.unwrap();
    }

    /// Waits for the registration that follows the first `count`, and returns it.
    pub async fn registration_after(&self, count: usize) -> v1::Register {
        let mut requests = self.registrations.subscribe();
        let requests = requests.wait_for(|all| count < all.len()).await.unwrap();
        requests[count].clone()
    }

    /// Returns the number of registration requests.
    pub fn registration_count(&self) -> usize {
        self.registrations.borrow().len()
    }

    /// Commits records and returns the new end offset.
    pub fn append(&self, records: Vec<Record>) -> i64 {
        self.commit(records, |image, batch| {
            image.apply(batch, Term(1)).unwrap();
        })
    }

    /// Commits a record that only a newer release can replay.
    pub fn append_unsupported(&self, record: Record) {
        self.commit(vec![record], |image, _| image.next_offset.0 += 1);
    }

    fn commit(&self, records: Vec<Record>, apply: fn(&mut Image, &MetadataBatch)) -> i64 {
        let mut state = self.state.lock();
        let batch = MetadataBatch {
            decided_in_term: Term(1),
            base_offset: state.image.next_offset,
            provenance: Provenance::default(),
            records,
        };
        apply(&mut state.image, &batch);
        state.batches.push(batch);
        let end = state.image.next_offset.0;
        self.end.send_replace(end);
        end
    }

    fn next_offset(&self) -> MetadataOffset {
        self.state.lock().image.next_offset
    }

    fn create(&self, name: &str, partitions: i32, configs: &[v1::ConfigEntry]) -> (TopicId, i64) {
        let brokers: Vec<BrokerId> = self.state.lock().image.brokers.keys().copied().collect();
        let id = TopicId(Uuid(0x1000 + u128::try_from(self.next_offset().0).unwrap()));
        let mut records = vec![Record::TopicCreated {
            topic: id,
            name: name.to_owned(),
        }];
        records.extend(configs.iter().map(|config| Record::ConfigChanged {
            resource: ConfigResource::Topic(name.to_owned()),
            key: config.key.clone(),
            value: config.value.clone(),
        }));
        for index in 0..partitions {
            let leader = brokers[usize::try_from(index).unwrap() % brokers.len()];
            records.push(Record::PartitionCreated(PartitionCreated {
                partition: PartitionId {
                    topic: id,
                    index: PartitionIndex(index),
                },
                state: Partition {
                    replicas: vec![leader],
                    directories: vec![DirectoryId::UNASSIGNED],
                    isr: vec![leader],
                    elr: vec![],
                    last_known_leader: None,
                    last_known_elr: Vec::new(),
                    last_unclean_epoch: None,
                    retained_min_isr: None,
                    adding_replicas: vec![],
                    removing_replicas: vec![],
                    leader: Some(leader),
                    recovery: LeaderRecovery::Recovered,
                    leader_epoch: LeaderEpoch(0),
                    epoch: PartitionEpoch(0),
                },
            }));
        }
        (id, self.append(records))
    }

    /// Registers broker 2, which never runs, with this incarnation ID.
    pub fn register_peer(&self, incarnation: &str) {
        // Nobody connects to a fenced broker that has no replicas.
        let endpoint = |listener: &str| v1::BrokerEndpoint {
            listener: listener.to_owned(),
            ..Default::default()
        };
        self.register(&v1::Register {
            broker: 2,
            incarnation: incarnation.to_owned(),
            endpoints: vec![endpoint("PLAINTEXT"), endpoint("OUT")],
            ..Default::default()
        });
    }

    fn register(&self, request: &v1::Register) -> BrokerEpoch {
        let offset = self.next_offset();
        let epoch = BrokerEpoch(offset.0);
        let endpoint = |endpoint: &v1::BrokerEndpoint| Endpoint {
            listener: endpoint.listener.clone(),
            host: endpoint.host.clone(),
            port: u16::try_from(endpoint.port).unwrap(),
            security: SecurityProtocol::Plaintext,
        };
        let level = |level: i32| i16::try_from(level).unwrap();
        self.append(vec![Record::BrokerRegistered(BrokerRegistered {
            broker: BrokerId(request.broker),
            epoch,
            registered_at: None,
            incarnation: IncarnationId(request.incarnation.parse().unwrap()),
            endpoints: request.endpoints.iter().map(endpoint).collect(),
            features: request
                .features
                .iter()
                .map(|f| {
                    (
                        f.name.clone(),
                        LevelRange {
                            min: level(f.min),
                            max: level(f.max),
                        },
                    )
                })
                .collect(),
            rack: request.rack.clone(),
            directories: request
                .directories
                .iter()
                .map(|id| DirectoryId(id.parse().unwrap()))
                .collect(),
            fenced: true,
            in_controlled_shutdown: false,
            static_min_isr: None,
            has_object_store: false,
            is_ephemeral: false,
        })]);
        epoch
    }

    fn heartbeat(&self, request: &v1::Heartbeat) -> v1::HeartbeatReply {
        let id = BrokerId(request.broker);
        let broker = Arc::clone(&self.state.lock().image.brokers[&id]);
        let is_caught_up = broker.registered_at.0 < request.applied_end;
        if request.want_shutdown {
            self.shutdown_requests.send_modify(|requests| *requests += 1);
        }
        if request.want_shutdown && !self.denies_shutdown.load(Ordering::SeqCst) {
            return v1::HeartbeatReply {
                wants_inventory: false,
                is_caught_up,
                is_fenced: true,
                restart_lease_denial: None,
                should_shut_down: true,
            };
        }
        let unfence = broker.fenced && is_caught_up && !request.want_fence;
        if unfence {
            self.append(vec![Record::BrokerRegistrationChanged(
                BrokerRegistrationChanged {
                    broker: id,
                    epoch: broker.epoch,
                    fenced: Some(false),
                    in_controlled_shutdown: None,
                    directories: None,
                },
            )]);
        }
        v1::HeartbeatReply {
            wants_inventory: false,
            is_caught_up,
            is_fenced: broker.fenced && !unfence,
            restart_lease_denial: None,
            should_shut_down: false,
        }
    }
}

type Events<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Metadata for FakeController {
    type FollowStream = Events<v1::FollowEvent>;

    async fn follow(
        &self,
        request: Request<v1::FollowRequest>,
    ) -> Result<Response<Self::FollowStream>, Status> {
        use v1::follow_event::Event;
        let mut next = request.into_inner().next_offset;
        let (sender, receiver) = tokio::sync::mpsc::unbounded_channel();
        let (controller, mut ends) = (self.clone(), self.end.subscribe());
        tokio::spawn(async move {
            let send = |event| sender.send(Ok(v1::FollowEvent { event: Some(event) })).is_ok();
            send(Event::Hello(v1::Hello {
                cluster_id: CLUSTER.into(),
                lineage_differs: false,
                founding: None,
            }));
            loop {
                let batches: Vec<MetadataBatch> = controller.state.lock().batches.clone();
                for batch in &batches {
                    if next <= batch.base_offset.0 {
                        next = batch.end_offset().0;
                        send(Event::Batch(batch.encode()));
                    }
                }
                let progress = v1::Progress {
                    committed_end: next,
                    term: 1,
                    ..Default::default()
                };
                if !send(Event::Progress(progress)) {
                    return;
                }
                let changed = tokio::time::timeout(std::time::Duration::from_millis(200), ends.changed());
                if let Err(_idle) = changed.await {
                    controller.append(vec![Record::NoOp]);
                }
            }
        });
        Ok(Response::new(Box::pin(UnboundedReceiverStream::new(receiver))))
    }

    async fn status(&self, _: Request<v1::StatusRequest>) -> Result<Response<v1::StatusReply>, Status> {
        Ok(Response::new(v1::StatusReply {
            cluster_id: CLUSTER.into(),
            active: true,
            ..Default::default()
        }))
    }
}

#[tonic::async_trait]
impl Session for FakeController {
    type OpenStream = Events<v1::ControllerSays>;

    async fn open(
        &self,
        request: Request<Streaming<v1::BrokerSays>>,
    ) -> Result<Response<Self::OpenStream>, Status> {
        use v1::{broker_says::Says, controller_says};
        let controller = self.clone();
        let responses = request.into_inner().filter_map(move |incoming| {
            let message = match incoming.ok()?.says? {
                Says::Register(register) => {
                    controller
                        .registrations
                        .send_modify(|all| all.push(register.clone()));
                    if controller.is_unresponsive.load(Ordering::SeqCst) {
                        return None;
                    }
                    let epoch = controller.register(&register).0;
                    controller_says::Says::Registered(v1::Registered {
                        epoch,
                        rejoined: None,
                    })
                }
                Says::Heartbeat(_) if controller.is_unresponsive.load(Ordering::SeqCst) => return None,
                Says::Heartbeat(heartbeat) => {
                    controller_says::Says::Heartbeat(controller.heartbeat(&heartbeat))
                }
                Says::Goodbye(_) => return None,
            };
            Some(Ok(v1::ControllerSays { says: Some(message) }))
        });
        Ok(Response::new(Box::pin(responses)))
    }
}

#[tonic::async_trait]
impl Admin for FakeController {
    async fn update_features(
        &self,
        _: Request<v1::UpdateFeaturesRequest>,
    ) -> Result<Response<v1::UpdateFeaturesReply>, Status> {
        Ok(Response::new(v1::UpdateFeaturesReply::default()))
    }

    async fn preview_election(
        &self,
        _: Request<v1::NamedPartition>,
    ) -> Result<Response<v1::PreviewElectionReply>, Status> {
        Err(Status::unimplemented("brokers do not ask for it"))
    }

    async fn create_topics(
        &self,
        request: Request<v1::CreateTopicsRequest>,
    ) -> Result<Response<v1::CreateTopicsReply>, Status> {
        let mut reply = v1::CreateTopicsReply::default();
        let topics = request.into_inner().topics;
        if topics.iter().any(|topic| topic.name == DISK_FULL_TOPIC) {
            reply.refusal = Some(v1::Refusal {
                kind: v1::RefusalKind::Unavailable.into(),
                message: "controller 100: the disk is almost full".to_owned(),
                active: None,
            });
            return Ok(Response::new(reply));
        }
        for topic in topics {
            let partitions = topic.partitions.unwrap_or(1);
            let (id, end) = self.create(&topic.name, partitions, &topic.configs);
            reply.visible_at = end;
            let created = v1::TopicMade {
                topic_id: id.to_string(),
                partitions,
                replication_factor: 1,
            };
            let result = Some(v1::new_topic_result::Result::Made(created));
            reply.topics.push(v1::NewTopicResult {
                name: topic.name,
                result,
            });
        }
        Ok(Response::new(reply))
    }

    async fn delete_topics(
        &self,
        request: Request<v1::DeleteTopicsRequest>,
    ) -> Result<Response<v1::DeleteTopicsReply>, Status> {
        let mut reply = v1::DeleteTopicsReply::default();
        for topic in request.into_inner().topics {
            let Some(v1::topic_ref::Topic::Name(name)) = topic.topic else {
                continue;
            };
            let id = self.state.lock().image.topic_names[&name];
            reply.visible_at = self.append(vec![Record::TopicDeleted { topic: id }]);
            reply.topics.push(v1::DeleteTopicResult {
                name: Some(name),
                topic_id: Some(id.to_string()),
                refused: None,
            });
        }
        Ok(Response::new(reply))
    }

    async fn alter_partition(
        &self,
        _: Request<v1::AlterPartitionRequest>,
    ) -> Result<Response<v1::AlterPartitionReply>, Status> {
        Ok(Response::new(v1::AlterPartitionReply::default()))
    }

    async fn alter_mirror(
        &self,
        _: Request<v1::AlterMirrorRequest>,
    ) -> Result<Response<v1::AlterMirrorReply>, Status> {
        Ok(Response::new(v1::AlterMirrorReply::default()))
    }

    async fn alter_policy(
        &self,
        _: Request<v1::AlterPolicyRequest>,
    ) -> Result<Response<v1::AlterPolicyReply>, Status> {
        Ok(Response::new(v1::AlterPolicyReply::default()))
    }

    async fn alter_delegation_token(
        &self,
        _: Request<v1::AlterDelegationTokenRequest>,
    ) -> Result<Response<v1::AlterDelegationTokenReply>, Status> {
        Ok(Response::new(v1::AlterDelegationTokenReply::default()))
    }

    async fn read_audit_log(
        &self,
        _: Request<v1::ReadAuditLogRequest>,
    ) -> Result<Response<v1::ReadAuditLogReply>, Status> {
        Ok(Response::new(v1::ReadAuditLogReply::default()))
    }

    async fn commit_remote(
        &self,
        _: Request<v1::CommitRemoteRequest>,
    ) -> Result<Response<v1::CommitRemoteReply>, Status> {
        Ok(Response::new(v1::CommitRemoteReply::default()))
    }

    async fn allocate_producer_ids(
        &self,
        request: Request<v1::AllocateProducerIdsRequest>,
    ) -> Result<Response<v1::AllocateProducerIdsReply>, Status> {
        let requests = request.into_inner();
        let first = self.state.lock().image.next_producer_id.0;
        self.append(vec![Record::ProducerIdsAllocated {
            broker: BrokerId(requests.broker),
            broker_epoch: BrokerEpoch(requests.broker_epoch),
            next: ProducerId(first + 1000),
        }]);
        Ok(Response::new(v1::AllocateProducerIdsReply {
            refusal: None,
            first,
            count: 1000,
        }))
    }

    async fn report_load(
        &self,
        _: Request<v1::ReportLoadRequest>,
    ) -> Result<Response<v1::ReportLoadReply>, Status> {
        Ok(Response::new(v1::ReportLoadReply {
            interval_ms: 30_000,
            ..Default::default()
        }))
    }

    async fn assign_directories(
        &self,
        _: Request<v1::AssignDirectoriesRequest>,
    ) -> Result<Response<v1::AssignDirectoriesReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn create_partitions(
        &self,
        _: Request<v1::CreatePartitionsRequest>,
    ) -> Result<Response<v1::CreatePartitionsReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn alter_configs(
        &self,
        _: Request<v1::AlterConfigsRequest>,
    ) -> Result<Response<v1::AlterConfigsReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn elect_leaders(
        &self,
        _: Request<v1::ElectLeadersRequest>,
    ) -> Result<Response<v1::ElectLeadersReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn create_acls(
        &self,
        _: Request<v1::CreateAclsRequest>,
    ) -> Result<Response<v1::CreateAclsReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn delete_acls(
        &self,
        _: Request<v1::DeleteAclsRequest>,
    ) -> Result<Response<v1::DeleteAclsReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn alter_client_quotas(
        &self,
        _: Request<v1::AlterClientQuotasRequest>,
    ) -> Result<Response<v1::AlterClientQuotasReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn alter_user_scram_credentials(
        &self,
        _: Request<v1::AlterUserScramCredentialsRequest>,
    ) -> Result<Response<v1::AlterUserScramCredentialsReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn reassign(&self, _: Request<v1::ReassignRequest>) -> Result<Response<v1::ReassignReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn unregister_broker(
        &self,
        _: Request<v1::UnregisterBrokerRequest>,
    ) -> Result<Response<v1::UnregisterBrokerReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }

    async fn change_voter(
        &self,
        _: Request<v1::ChangeVoterRequest>,
    ) -> Result<Response<v1::ChangeVoterReply>, Status> {
        Err(Status::unimplemented("no test asks for it"))
    }
}
