//! A fake broker with canned responses.

use std::process::Output;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cli_records::consume::protocol;
use config::{Scope, catalogue};
use net::Stream;
use tls::Tls;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::process::Command;
use wire::messages::api_versions::ApiVersionRange;
use wire::messages::create_topics::CreatableTopicResult;
use wire::messages::delete_topics::DeletableTopicResult;
use wire::messages::describe_cluster::DescribeClusterBroker;
use wire::messages::describe_configs::{
    DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResult,
};
use wire::messages::describe_groups::DescribedGroup;
use wire::messages::describe_log_dirs::DescribeLogDirsResult;
use wire::messages::describe_topic_partitions::{
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use wire::messages::find_coordinator::Coordinator;
use wire::messages::incremental_alter_configs::{AlterConfigsResource, AlterConfigsResourceResponse};
use wire::messages::metadata::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic};
use wire::messages::{
    ApiVersionsResponse, CreateAclsRequest, CreateTopicsRequest, CreateTopicsResponse, DeleteAclsRequest,
    DeleteTopicsRequest, DeleteTopicsResponse, DescribeAclsRequest, DescribeClusterResponse,
    DescribeConfigsRequest, DescribeConfigsResponse, DescribeGroupsResponse, DescribeLogDirsResponse,
    DescribeQuorumResponse, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, FetchRequest,
    FindCoordinatorResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    ListOffsetsRequest, MetadataRequest, MetadataResponse, ProduceRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};
use wire::{ApiKey, ErrorCode, Message, Reader, RequestHeader, frame};

use crate::{records, security};

/// A fake broker that serves the given APIs and records the requests.
pub struct FakeBroker {
    pub address: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl FakeBroker {
    /// Starts a plaintext broker.
    pub async fn serving(apis: &'static [ApiKey]) -> Self {
        Self::start(apis, None).await
    }

    /// Starts a broker that accepts only TLS.
    pub async fn serving_tls(apis: &'static [ApiKey], tls: Arc<Tls>) -> Self {
        Self::start(apis, Some(tls)).await
    }

    async fn start(apis: &'static [ApiKey], tls: Option<Arc<Tls>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let shared_log: Arc<Mutex<Vec<String>>> = Arc::default();
        let request_log = shared_log.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (request_log, tls) = (request_log.clone(), tls.clone());
                tokio::spawn(async move {
                    let stream = match tls {
                        None => Stream::Plain(stream),
                        Some(tls) => match Stream::accept(stream, &tls).await {
                            Ok((stream, _)) => stream,
                            Err(_) => return,
                        },
                    };
                    serve(stream, apis, request_log).await;
                });
            }
        });
        Self {
            address,
            requests: shared_log,
        }
    }

    /// Runs a `millrace` command against this broker.
    pub async fn command(&self, line: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
        command
            .args(line)
            .env_clear()
            .env("MILLRACE_BOOTSTRAP", &self.address)
            .output()
            .await
            .unwrap()
    }

    /// Returns the recorded requests.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

async fn serve(mut stream: Stream, apis: &'static [ApiKey], request_log: Arc<Mutex<Vec<String>>>) {
    let port = stream.socket().local_addr().unwrap().port();
    let mut prefix = [0; frame::PREFIX];
    let mut is_authenticated = !apis.contains(&ApiKey::SaslHandshake);
    while stream.read_exact(&mut prefix).await.is_ok() {
        let mut body = vec![0; frame::length(prefix, 1 << 20).unwrap()];
        stream.read_exact(&mut body).await.unwrap();
        let mut reader = Reader::new(Bytes::from(body));
        let header = RequestHeader::decode(&mut reader).unwrap();
        // Like Kafka, close the connection of an unauthenticated client.
        let is_pre_auth = [ApiKey::ApiVersions, ApiKey::SaslHandshake].contains(&header.api_key);
        is_authenticated |= header.api_key == ApiKey::SaslAuthenticate;
        if !is_authenticated && !is_pre_auth {
            return;
        }
        let sent = handle_request(&header, &mut reader, (apis, port), &request_log);
        if sent.is_empty() {
            // Never respond, which also blocks later requests on this connection.
            std::future::pending::<()>().await;
        }
        stream.write_all(&sent).await.unwrap();
        stream.flush().await.unwrap();
    }
}

/// Returns the response, or empty bytes if the request gets none.
fn handle_request(
    header: &RequestHeader,
    reader: &mut Reader,
    (apis, port): (&[ApiKey], u16),
    request_log: &Mutex<Vec<String>>,
) -> Bytes {
    let version = header.api_version;
    let note = |text: String| {
        request_log
            .lock()
            .unwrap()
            .push(format!("{} {text}", header.api_key))
    };
    match header.api_key {
        ApiKey::ApiVersions => reply(header, &api_versions(apis)),
        ApiKey::CreateTopics => {
            let request_log = CreateTopicsRequest::decode(version, reader).unwrap();
            let topic = &request_log.topics[0];
            note(format!(
                "{} {} {} {:?}",
                topic.name,
                topic.num_partitions,
                topic.replication_factor,
                topic.configs.len()
            ));
            match topic.name.as_str() {
                "stuck" => Bytes::new(),
                name => reply(header, &create_topics(name)),
            }
        }
        ApiKey::DeleteTopics => {
            let request_log = DeleteTopicsRequest::decode(version, reader).unwrap();
            let names = request_log.topics.into_iter().filter_map(|topic| topic.name);
            let names: Vec<String> = names.collect();
            note(names.join(" "));
            reply(header, &delete_topics(&names))
        }
        ApiKey::Metadata => handle_metadata(header, reader, metadata_response(apis, port), request_log),
        ApiKey::DescribeTopicPartitions => {
            let request_log = DescribeTopicPartitionsRequest::decode(version, reader).unwrap();
            note(format!(
                "from {:?}",
                request_log.cursor.as_ref().map(|cursor| cursor.partition_index)
            ));
            reply(header, &partitions_page(request_log.cursor.is_some()))
        }
        ApiKey::DescribeCluster => reply(header, &describe_cluster(port)),
        ApiKey::DescribeLogDirs => reply(header, &log_dirs()),
        ApiKey::DescribeQuorum => reply(header, &quorum_timeout()),
        ApiKey::DescribeConfigs => {
            let request_log = DescribeConfigsRequest::decode(version, reader).unwrap();
            reply(header, &describe_configs(&request_log))
        }
        ApiKey::IncrementalAlterConfigs => handle_alter_configs(header, reader),
        ApiKey::FindCoordinator => reply(header, &find_coordinator(apis, port)),
        ApiKey::DescribeGroups => {
            let is_ready = !request_log.lock().unwrap().is_empty();
            note(String::new());
            reply(header, &group_not_found(is_ready))
        }
        ApiKey::DeleteAcls => {
            note(String::new());
            handle_security_request(header, reader)
        }
        _ if apis.contains(&ApiKey::OffsetCommit) => handle_group_request(header, reader, note),
        _ => handle_data_request(header, reader),
    }
}

/// The topic `late` is unknown to the first two requests for it, and the topic `missing` to all. The topic `slow` is
/// unknown to the first request, and later ones get no response. A temporary topic has one partition with a full ISR.
fn handle_metadata(
    header: &RequestHeader,
    reader: &mut Reader,
    mut response: MetadataResponse,
    request_log: &Mutex<Vec<String>>,
) -> Bytes {
    let request = MetadataRequest::decode(header.api_version, reader).unwrap();
    let mut names = request
        .topics
        .into_iter()
        .flatten()
        .filter_map(|topic| topic.name)
        .peekable();
    if let Some(name) = names.next_if(|name| name.starts_with("millrace-bench-")) {
        let topic = &mut response.topics[0];
        topic.name = Some(name);
        topic
            .partitions
            .retain(|partition| partition.partition_index == 0);
        topic.partitions[0].isr_nodes = vec![1, 2];
    }
    if let Some(name) = names.find(|name| ["late", "missing", "slow"].contains(&name.as_str())) {
        let mut request_log = request_log.lock().unwrap();
        request_log.push(format!("Metadata {name}"));
        if name == "slow" && request_log.len() > 1 {
            return Bytes::new();
        }
        if name == "missing" || request_log.len() <= 2 {
            response.topics[0].error_code = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
        }
        response.topics[0].name = Some(name);
    }
    reply(header, &response)
}

fn quorum_timeout() -> DescribeQuorumResponse {
    DescribeQuorumResponse {
        error_code: ErrorCode::REQUEST_TIMED_OUT,
        ..Default::default()
    }
}

/// Simulates a group that assigns partition 0 to any member and never responds to a commit.
fn handle_group_request(header: &RequestHeader, reader: &mut Reader, note: impl Fn(String)) -> Bytes {
    use wire::messages::{HeartbeatResponse, JoinGroupResponse, OffsetFetchResponse, SyncGroupResponse};

    let member_id = "m".to_owned();
    let assignment = protocol::encode_assignment(&[("orders".to_owned(), vec![0])].into()).into();
    match header.api_key {
        ApiKey::JoinGroup => reply(
            header,
            &JoinGroupResponse {
                member_id,
                ..Default::default()
            },
        ),
        ApiKey::SyncGroup => reply(
            header,
            &SyncGroupResponse {
                assignment,
                ..Default::default()
            },
        ),
        ApiKey::OffsetFetch => reply(header, &OffsetFetchResponse::default()),
        ApiKey::Heartbeat => reply(header, &HeartbeatResponse::default()),
        ApiKey::OffsetCommit => {
            note(String::new());
            Bytes::new()
        }
        _ => handle_data_request(header, reader),
    }
}

fn handle_alter_configs(header: &RequestHeader, reader: &mut Reader) -> Bytes {
    let request = IncrementalAlterConfigsRequest::decode(header.api_version, reader).unwrap();
    match request.resources[0].resource_name.as_str() {
        // An empty frame.
        "lost" => Bytes::from_static(&[0; 4]),
        _ => reply(header, &alter_configs(&request)),
    }
}

fn handle_data_request(header: &RequestHeader, reader: &mut Reader) -> Bytes {
    let version = header.api_version;
    match header.api_key {
        ApiKey::JoinGroup => reply(header, &records::join_failure()),
        ApiKey::Produce => {
            let request = ProduceRequest::decode(version, reader).unwrap();
            match request.acks {
                1 => Bytes::new(),
                _ => reply(header, &records::produce_failure(&request)),
            }
        }
        ApiKey::ListOffsets => {
            let request = ListOffsetsRequest::decode(version, reader).unwrap();
            reply(header, &records::list_offsets(&request))
        }
        ApiKey::Fetch => {
            let request = FetchRequest::decode(version, reader).unwrap();
            reply(header, &records::fetch(&request))
        }
        _ => handle_security_request(header, reader),
    }
}

fn handle_security_request(header: &RequestHeader, reader: &mut Reader) -> Bytes {
    let version = header.api_version;
    match header.api_key {
        ApiKey::DescribeAcls => {
            let request = DescribeAclsRequest::decode(version, reader).unwrap();
            reply(header, &security::describe_acls(request))
        }
        ApiKey::CreateAcls => {
            let request = CreateAclsRequest::decode(version, reader).unwrap();
            reply(header, &security::create_acls(&request))
        }
        ApiKey::DeleteAcls => {
            let request = DeleteAclsRequest::decode(version, reader).unwrap();
            reply(header, &security::delete_acls(request))
        }
        ApiKey::SaslHandshake => {
            let request = SaslHandshakeRequest::decode(version, reader).unwrap();
            reply(header, &security::sasl_handshake(&request))
        }
        ApiKey::SaslAuthenticate => {
            let request = SaslAuthenticateRequest::decode(version, reader).unwrap();
            reply(header, &security::sasl_authenticate(&request))
        }
        other => panic!("nobody said that {other} is served"),
    }
}

fn reply<M: Message>(header: &RequestHeader, body: &M) -> Bytes {
    frame::response(header.api_key, header.api_version, header.correlation_id, body)
        .unwrap()
        .into_bytes()
}

fn api_versions(apis: &[ApiKey]) -> ApiVersionsResponse {
    let range = |api: &ApiKey| ApiVersionRange {
        api_key: api.code(),
        min_version: api.versions().start().0,
        max_version: api.versions().end().0,
    };
    ApiVersionsResponse {
        api_keys: apis.iter().map(range).collect(),
        ..Default::default()
    }
}

fn create_topics(name: &str) -> CreateTopicsResponse {
    let (code, message) = match name {
        "taken" => (ErrorCode::TOPIC_ALREADY_EXISTS, Some("it is there".to_owned())),
        "misspelt" => (
            ErrorCode::INVALID_CONFIG,
            Some("unknown topic configuration: retention.mss".to_owned()),
        ),
        "late" => (
            ErrorCode::REQUEST_TIMED_OUT,
            Some("no controller took it".to_owned()),
        ),
        _ => (ErrorCode::NONE, None),
    };
    let result = CreatableTopicResult {
        name: name.to_owned(),
        error_code: code,
        error_message: message,
        num_partitions: 4,
        replication_factor: 2,
        ..Default::default()
    };
    CreateTopicsResponse {
        topics: vec![result],
        ..Default::default()
    }
}

fn delete_topics(names: &[String]) -> DeleteTopicsResponse {
    let result = |name: &String| DeletableTopicResult {
        name: Some(name.clone()),
        error_code: if name == "gone" {
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        } else {
            ErrorCode::NONE
        },
        ..Default::default()
    };
    DeleteTopicsResponse {
        responses: names.iter().map(result).collect(),
        ..Default::default()
    }
}

/// Broker 2 leads partition 0, and is this fake broker if it serves records. If it serves groups, broker 1 is offline
/// for their partition.
fn metadata_response(apis: &[ApiKey], port: u16) -> MetadataResponse {
    let partition = |index, leader| MetadataResponsePartition {
        partition_index: index,
        leader_id: leader,
        replica_nodes: vec![1, 2],
        isr_nodes: vec![2],
        ..Default::default()
    };
    let topic = |name: &str, partitions| MetadataResponseTopic {
        name: Some(name.to_owned()),
        partitions,
        ..Default::default()
    };
    let mut topics = vec![topic("orders", vec![partition(1, -1), partition(0, 2)])];
    if apis.contains(&ApiKey::JoinGroup) {
        let lost = MetadataResponsePartition {
            offline_replicas: vec![1],
            ..partition(0, 2)
        };
        topics.push(topic("__consumer_offsets", vec![lost]));
    }
    let broker = MetadataResponseBroker {
        node_id: 2,
        host: "127.0.0.1".to_owned(),
        port: i32::from(port),
        ..Default::default()
    };
    let keeps_records = [ApiKey::Fetch, ApiKey::Produce]
        .iter()
        .any(|api| apis.contains(api));
    MetadataResponse {
        brokers: keeps_records.then_some(broker).into_iter().collect(),
        topics,
        ..Default::default()
    }
}

/// Returns one of two pages, each with one partition.
fn partitions_page(second: bool) -> DescribeTopicPartitionsResponse {
    let partition = DescribeTopicPartitionsResponsePartition {
        partition_index: i32::from(second),
        leader_id: 1,
        replica_nodes: vec![1, 2],
        isr_nodes: vec![1, 2],
        ..Default::default()
    };
    let topic = DescribeTopicPartitionsResponseTopic {
        name: Some("orders".to_owned()),
        partitions: vec![partition],
        ..Default::default()
    };
    let cursor = wire::messages::describe_topic_partitions::Cursor {
        topic_name: "orders".to_owned(),
        partition_index: 1,
    };
    DescribeTopicPartitionsResponse {
        topics: vec![topic],
        next_cursor: (!second).then_some(cursor),
        ..Default::default()
    }
}

/// Names this broker as the coordinator if it serves groups. Otherwise there is no coordinator.
fn find_coordinator(apis: &[ApiKey], port: u16) -> FindCoordinatorResponse {
    let keeps = [ApiKey::DescribeGroups, ApiKey::JoinGroup];
    let found = if keeps.iter().any(|api| apis.contains(api)) {
        Coordinator {
            host: "127.0.0.1".to_owned(),
            port: i32::from(port),
            ..Default::default()
        }
    } else {
        Coordinator {
            error_code: ErrorCode::COORDINATOR_NOT_AVAILABLE,
            ..Default::default()
        }
    };
    FindCoordinatorResponse {
        coordinators: vec![found],
        ..Default::default()
    }
}

/// Reports that the group does not exist, but only after the coordinator has loaded its log.
fn group_not_found(is_ready: bool) -> DescribeGroupsResponse {
    let error_code = if is_ready {
        ErrorCode::GROUP_ID_NOT_FOUND
    } else {
        ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
    };
    DescribeGroupsResponse {
        groups: vec![DescribedGroup {
            error_code,
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn alter_configs(request: &IncrementalAlterConfigsRequest) -> IncrementalAlterConfigsResponse {
    let result = |resource: &AlterConfigsResource| AlterConfigsResourceResponse {
        resource_type: resource.resource_type,
        resource_name: resource.resource_name.clone(),
        ..Default::default()
    };
    IncrementalAlterConfigsResponse {
        responses: request.resources.iter().map(result).collect(),
        ..Default::default()
    }
}

/// Returns one full directory, one with free space and one that is offline.
fn log_dirs() -> DescribeLogDirsResponse {
    let dir = |log_dir: &str, usable_bytes, error_code| DescribeLogDirsResult {
        error_code,
        log_dir: log_dir.to_owned(),
        usable_bytes,
        total_bytes: 20 << 30,
        ..Default::default()
    };
    DescribeLogDirsResponse {
        results: vec![
            dir("/full", 4096, ErrorCode::NONE),
            dir("/roomy", 10 << 30, ErrorCode::NONE),
            dir("/dead", -1, ErrorCode::KAFKA_STORAGE_ERROR),
        ],
        ..Default::default()
    }
}

/// Lists broker 1, which is this fake broker, and broker 2, which is fenced.
fn describe_cluster(port: u16) -> DescribeClusterResponse {
    let broker = |id, fenced| DescribeClusterBroker {
        broker_id: id,
        host: "127.0.0.1".to_owned(),
        port: i32::from(port),
        is_fenced: fenced,
        ..Default::default()
    };
    DescribeClusterResponse {
        cluster_id: "c1".to_owned(),
        brokers: vec![broker(2, true), broker(1, false)],
        ..Default::default()
    }
}

/// Returns the requested key if it is one that may have no effect.
fn documented_key(resource: &DescribeConfigsResource) -> Option<&str> {
    match resource.configuration_keys.as_deref() {
        Some([key]) if ["preallocate", "cleanup.policy"].contains(&key.as_str()) => Some(key),
        _ => None,
    }
}

fn requests_key(resource: &DescribeConfigsResource, key: &str) -> bool {
    let keys = resource.configuration_keys.iter().flatten();
    keys.into_iter().any(|requested_key| requested_key == key)
}

/// Broker 1 describes only itself and names an unreachable controller. Topics have `min.insync.replicas=2`.
fn describe_configs(request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
    let config = |name: &str, value: &str| DescribeConfigsResourceResult {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        ..Default::default()
    };
    let result = |resource: &DescribeConfigsResource| {
        let (code, configs) = match (resource.resource_type, resource.resource_name.as_str()) {
            (4, "1") => (
                ErrorCode::NONE,
                vec![config("controller.quorum.voters", "101@127.0.0.1:1")],
            ),
            (4, "2") if requests_key(resource, "super.users") => {
                (ErrorCode::NONE, security::authorizer_configs())
            }
            (4, _) => (ErrorCode::INVALID_REQUEST, vec![]),
            (2, name) if documented_key(resource).is_some() => {
                // The topic `ours` simulates Millrace; other topics simulate a cluster that uses the key.
                let key = documented_key(resource).unwrap();
                let known = catalogue().find(Scope::Topic, key).unwrap();
                let message = match name {
                    "ours" => known.documentation(),
                    _ => "It is acted on.",
                };
                let described = DescribeConfigsResourceResult {
                    documentation: Some(message.to_owned()),
                    ..config(key, "true")
                };
                (ErrorCode::NONE, vec![described])
            }
            _ => (ErrorCode::NONE, vec![config("min.insync.replicas", "2")]),
        };
        DescribeConfigsResult {
            error_code: code,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
            configs,
            ..Default::default()
        }
    };
    DescribeConfigsResponse {
        results: request.resources.iter().map(result).collect(),
        ..Default::default()
    }
}
