//! Millrace's own APIs, and the tagged fields that earlier releases use instead.
#![cfg(feature = "ci")]

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use grpc::Message as _;
use grpc::v1::BrokerReport;
use harness::clients::{self, millrace};
use harness::cluster::version_proxy::VersionProxy;
use harness::cluster::{Cluster, broker, ports};
use harness::raw::Connection;
use harness::session::{brokers, run};
use harness::{TIMEOUT, wait};
use metadata::mirror::{MirrorAction, MirrorCommand};
use wire::messages::describe_quorum::{RequestPartitionData, RequestTopicData};
use wire::{ApiKey, ErrorCode, Fallback, Request, messages};

use crate::audit::fixture::{search, wait_for_event};
use crate::monitoring::cluster_metrics::scrape_all;
use crate::schema_registry::fixture::{RegistryCluster, record_schema};
use crate::{authentication, mirrors};

/// The clients of a cluster whose mirror `m` copies the topic `orders`.
pub struct Workload {
    source: Cluster,
    /// The Kafka address of each broker.
    addresses: Vec<String>,
    /// The number of records in `orders`.
    records: i64,
}

impl Workload {
    /// Starts a source, and mirrors it. `bootstrap` lists every broker.
    pub fn start(bootstrap: &str) -> Result<Workload> {
        let source = mirrors::fixture::start_source(mirrors::fixture::builder(1));
        let addresses = Vec::from_iter(bootstrap.split(',').map(str::to_owned));
        let line = format!(
            "mirror create m --source {} --topic orders --replication-factor {}",
            source.bootstrap(),
            addresses.len()
        );
        millrace(bootstrap, &line)?;
        Ok(Workload {
            source,
            addresses,
            records: 10,
        })
    }

    /// Makes changes through each broker, and checks their effects. No change is retried.
    pub fn run(&mut self, registry: &RegistryCluster) -> Result<()> {
        for (id, address) in registry.addresses.keys().zip(self.addresses.clone()) {
            let name = format!("n{}", self.records);
            let over_http = format!("{name}_http");
            registry.connect(*id)?.register(&over_http, &over_http)?;
            self.expect_schema(registry, &over_http)?;

            let file = registry.cluster.dir().join("schema.avsc");
            std::fs::write(&file, record_schema(&name))?;
            millrace(&address, &format!("schema register {name} {}", file.display()))?;
            self.expect_schema(registry, &name)?;

            use_policy(&address, &name)?;
            self.use_mirror(&address)?;
        }
        Ok(())
    }

    fn expect_schema(&self, registry: &RegistryCluster, name: &str) -> Result<()> {
        for (id, address) in registry.addresses.keys().zip(&self.addresses) {
            let found = registry
                .connect(*id)?
                .get(&format!("/subjects/{name}/versions/1"))?;
            ensure!(found["schema"] == record_schema(name), "{found}");
            let shown = millrace(address, &format!("schema show {name} 1"))?;
            ensure!(shown.contains(name), "{shown}");
        }
        Ok(())
    }

    fn use_mirror(&mut self, address: &str) -> Result<()> {
        millrace(address, "mirror pause m")?;
        mirrors::fixture::write(&self.source, "orders", self.records..self.records + 1);
        self.records += 1;
        millrace(address, "mirror resume m")?;
        // Another broker may still report the pause.
        wait::until("the mirror has caught up", TIMEOUT, || {
            mirrors::fixture::wait_until_caught_up(address, "m")
        })?;
        let expected: String = (0..self.records)
            .map(|number| number.to_string() + "\n")
            .collect();
        wait::until_equal("the copied records", TIMEOUT, expected, || {
            millrace(address, "consume orders --from-beginning --exit-at-end")
        })
    }
}

fn use_policy(address: &str, name: &str) -> Result<()> {
    millrace(
        address,
        &format!("policy set {name} --topic-prefix {name}. --partitions ..1"),
    )?;
    ensure!(millrace(address, "policy list")?.contains(name));
    let created = millrace(address, &format!("topic create {name}.wide --partitions 2"));
    ensure!(format!("{created:?}").contains("POLICY_VIOLATION"), "{created:?}");
    millrace(address, &format!("policy delete {name}"))?;
    ensure!(!millrace(address, "policy list")?.contains(name));
    Ok(())
}

const DENIED: ErrorCode = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;

fn private_apis() -> impl Iterator<Item = ApiKey> {
    ApiKey::ALL.iter().copied().filter(|api| api.is_private())
}

/// Returns the private APIs that the brokers' request metrics name.
fn counted(cluster: &Cluster) -> Vec<ApiKey> {
    let scrape = scrape_all(cluster, &cluster.brokers()).unwrap();
    private_apis()
        .filter(|api| scrape.contains(&format!("request=\"{api}\"")))
        .collect()
}

fn in_audit_log(cluster: &Cluster, filter: &str) -> String {
    format!("{}/audit.log {filter}", cluster.dir().display())
}

#[track_caller]
fn expect_event(cluster: &Cluster, filter: &str) {
    wait_for_event(cluster, &in_audit_log(cluster, filter));
}

/// Sends a request as an earlier release does.
fn call_tagged<R: Fallback>(connection: &mut Connection, request: &R) -> Option<R::Response> {
    let version = <R::Carrier as Request>::KEY.versions().end().0;
    R::from_carrier(connection.call(version, &request.to_carrier()).unwrap())
}

#[test]
fn private_apis_are_hidden_from_stock_clients_and_are_counted_audited_and_authorized() {
    let builder = authentication::fixture::builder(2).set("audit.log.file", "audit.log");
    let registry = RegistryCluster::start(builder, "PLAINTEXT").unwrap();
    let cluster = &registry.cluster;
    stock_requests_see_and_change_nothing(cluster);
    run(cluster, "acl create --allow User:bob --to describe --cluster").success();

    let mut workload = Workload::start(&cluster.bootstrap()).unwrap();
    workload.run(&registry).unwrap();
    record_times_need_cluster_action(cluster);
    repairs_need_their_permissions(cluster);
    activity_and_traffic_need_describe_on_their_resource(cluster);

    assert_eq!(counted(cluster), Vec::from_iter(private_apis()));
    for api in [
        "AlterMirror",
        "AlterPolicy",
        "CallSchemaRegistry",
        "ForwardSchemaWrite",
    ] {
        expect_event(cluster, &format!("--kind admin --operation {api}"));
    }
    expect_event(cluster, "--kind access --operation SyncMirror --resource m");
    assert!(
        search(cluster, &in_audit_log(cluster, "--operation DescribeQuorum"))
            .unwrap()
            .is_empty()
    );
    reports_need_describe(cluster);
    changes_need_alter(cluster);
    registry_calls_need_their_permissions(cluster);
}

fn stock_requests_see_and_change_nothing(cluster: &Cluster) {
    let mut admin = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let mut versions = messages::ApiVersionsRequest {
        client_software_name: "stock".to_owned(),
        client_software_version: "1".to_owned(),
        ..Default::default()
    };
    let stock = admin.call(3, &versions).unwrap().api_keys;
    assert!(stock.iter().all(|range| range.api_key < 100), "{stock:?}");
    versions.include_private_apis = true;
    let all = admin.call(3, &versions).unwrap().api_keys;
    assert_eq!(all.len(), stock.len() + private_apis().count());

    let before = (run(cluster, "export").success(), counted(cluster));
    let request = messages::DescribeQuorumRequest {
        topics: vec![RequestTopicData {
            topic_name: "__cluster_metadata".to_owned(),
            partitions: vec![RequestPartitionData::default()],
        }],
        ..Default::default()
    };
    let response = admin.call(2, &request).unwrap();
    assert_eq!(response.topics[0].partitions[0].current_voters.len(), 1);
    assert!(response.broker_report.is_empty() && response.schema_response.status == 0);
    assert_eq!((run(cluster, "export").success(), counted(cluster)), before);
}

fn reports_need_describe(cluster: &Cluster) {
    let mut eve = authentication::fixture::connect(cluster, "eve");
    let report = messages::DescribeBrokerRequest::default();
    assert_eq!(eve.call(0, &report).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut eve, &report), None);
    expect_event(
        cluster,
        "--kind denial --principal eve --operation DescribeBroker",
    );

    let policies = messages::DescribePoliciesRequest::default();
    assert_eq!(eve.call(0, &policies).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut eve, &policies), None);
}

fn record_times_need_cluster_action(cluster: &Cluster) {
    let request = messages::ListRecordTimesRequest::default();
    let response = authentication::fixture::connect(cluster, "bob")
        .call(0, &request)
        .unwrap();
    assert_eq!(response.error_code, DENIED);
    expect_event(
        cluster,
        "--kind denial --principal bob --operation ListRecordTimes",
    );
}

fn repairs_need_their_permissions(cluster: &Cluster) {
    let mut eve = authentication::fixture::connect(cluster, "eve");
    let mut bob = authentication::fixture::connect(cluster, "bob");
    let read = messages::ReadReplicaRequest::default();
    assert_eq!(bob.call(0, &read).unwrap().error_code, DENIED);
    expect_event(cluster, "--kind denial --principal bob --operation ReadReplica");

    let describe = messages::DescribeRepairsRequest::default();
    assert_eq!(eve.call(0, &describe).unwrap().error_code, DENIED);
    expect_event(
        cluster,
        "--kind denial --principal eve --operation DescribeRepairs",
    );

    let scrub = messages::AlterRepairsRequest {
        start_scrub: true,
        scrub_topics: vec!["orders".to_owned()],
        ..Default::default()
    };
    assert_eq!(bob.call(0, &scrub).unwrap().error_code, DENIED);
    expect_event(
        cluster,
        "--failed --principal bob --operation AlterRepairs --resource orders",
    );
    let described = bob.call(0, &describe).unwrap();
    assert_eq!((described.error_code, described.scrub_id), (ErrorCode::NONE, 0));

    run(cluster, "log scrub --topic orders").success();
    expect_event(
        cluster,
        "--kind admin --principal ANONYMOUS --operation AlterRepairs --resource orders",
    );
}

fn activity_and_traffic_need_describe_on_their_resource(cluster: &Cluster) {
    let mut bob = authentication::fixture::connect(cluster, "bob");
    let activity = messages::DescribeGroupActivityRequest {
        group_id: Some("billing".to_owned()),
    };
    let traffic = messages::DescribeTrafficRequest {
        topic: "orders".to_owned(),
    };
    assert_eq!(
        bob.call(0, &activity).unwrap().error_code,
        ErrorCode::GROUP_AUTHORIZATION_FAILED
    );
    assert_eq!(
        bob.call(0, &traffic).unwrap().error_code,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
    expect_event(cluster, "--kind denial --principal bob --resource billing");
}

fn changes_need_alter(cluster: &Cluster) {
    let mut bob = authentication::fixture::connect(cluster, "bob");
    let sync = messages::SyncMirrorRequest {
        mirror: "m".to_owned(),
    };
    assert_eq!(bob.call(0, &sync).unwrap().error_code, DENIED);
    let report = BrokerReport::decode(call_tagged(&mut bob, &sync).unwrap().report).unwrap();
    assert!(!report.mirrors[0].is_synced);

    let command = MirrorCommand {
        mirror: "m".to_owned(),
        source_cluster_id: String::new(),
        action: MirrorAction::Delete { deletes_topics: true },
    };
    let mirror = messages::AlterMirrorRequest {
        command: command.encode(),
    };
    assert_eq!(bob.call(0, &mirror).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut bob, &mirror).unwrap().error_code, DENIED);

    let policy = messages::AlterPolicyRequest {
        name: "p".to_owned(),
        ..Default::default()
    };
    assert_eq!(bob.call(0, &policy).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut bob, &policy).unwrap().error_code, DENIED);
    for api in ["SyncMirror", "AlterMirror", "AlterPolicy"] {
        expect_event(cluster, &format!("--failed --principal bob --operation {api}"));
    }
}

fn registry_calls_need_their_permissions(cluster: &Cluster) {
    let mut bob = authentication::fixture::connect(cluster, "bob");
    let call = messages::CallSchemaRegistryRequest {
        method: "DELETE".to_owned(),
        target: "/subjects/n10".to_owned(),
        ..Default::default()
    };
    assert_eq!(bob.call(0, &call).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut bob, &call).unwrap().status, 403);
    expect_event(cluster, "--kind denial --principal bob --resource /subjects/n10");

    let write = messages::ForwardSchemaWriteRequest {
        method: call.method,
        target: call.target,
        body: call.body,
        principal: "User:ANONYMOUS".to_owned(),
        host: "127.0.0.1".to_owned(),
    };
    assert_eq!(bob.call(0, &write).unwrap().error_code, DENIED);
    assert_eq!(call_tagged(&mut bob, &write).unwrap().status, 403);

    let fetch = messages::FetchSchemasRequest::default();
    assert_eq!(bob.call(0, &fetch).unwrap().error_code, DENIED);
    for api in ["CallSchemaRegistry", "ForwardSchemaWrite", "FetchSchemas"] {
        expect_event(
            cluster,
            &format!("--kind denial --principal bob --operation {api}"),
        );
    }
}

#[test]
fn cli_and_brokers_use_the_tagged_fields_of_a_broker_without_private_apis() {
    let mut cluster = brokers(2).set("audit.log.file", "audit.log").prepare().unwrap();
    let mut proxies = Vec::new();
    let mut bootstrap = Vec::new();
    let mut addresses = BTreeMap::new();
    for id in cluster.brokers() {
        // Each proxy of the chain hides one API.
        let mut address = cluster.address(id).unwrap();
        for api in private_apis() {
            let proxy = VersionProxy::start(address, api.code()).unwrap();
            proxy.set_max_version(-1);
            address = proxy.address.clone();
            proxies.push(proxy);
        }
        let http = format!("127.0.0.1:{}", ports::free().unwrap());
        let keys = [
            ("advertised.listeners", &*format!("PLAINTEXT://{address}")),
            ("schema.registry.listener", &*format!("PLAINTEXT://{http}")),
        ];
        cluster.configure(id, &keys).unwrap();
        bootstrap.push(address);
        addresses.insert(id, http);
    }
    cluster.start_all().unwrap();
    let registry = RegistryCluster { cluster, addresses };
    let cluster = &registry.cluster;

    let mut workload = Workload::start(&bootstrap.join(",")).unwrap();
    workload.run(&registry).unwrap();

    let scrub = millrace(&bootstrap.join(","), "log scrub");
    assert!(format!("{scrub:?}").contains("an earlier release"), "{scrub:?}");
    assert_eq!(counted(cluster), []);
    assert!(proxies.iter().all(|proxy| proxy.take_seen_versions().is_empty()));
    expect_event(cluster, "--operation IncrementalAlterConfigs --resource m");
    expect_event(cluster, "--operation IncrementalAlterConfigs --resource n10");
    expect_event(cluster, "--kind admin --operation CallSchemaRegistry");
    tagged_reports_have_their_optional_parts(cluster);
}

fn tagged_reports_have_their_optional_parts(cluster: &Cluster) {
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let request = messages::DescribeBrokerRequest {
        include_controller_statuses: true,
        include_mirror_partitions: true,
        include_clients: true,
        include_position_lags: true,
    };
    let report = BrokerReport::decode(call_tagged(&mut connection, &request).unwrap().report).unwrap();
    assert_eq!(report.controllers.len(), 1);
    assert_eq!(report.mirrors[0].topics[0].name, "orders");
    assert!(report.clients.is_some());

    let set = "policy set narrow --partitions ..1";
    clients::millrace(&cluster.address(broker(1)).unwrap(), set).unwrap();
    let mut describe = |proposed_policy| {
        let response = call_tagged(
            &mut connection,
            &messages::DescribePoliciesRequest { proposed_policy },
        );
        BrokerReport::decode(response.unwrap().report)
            .unwrap()
            .policies
            .remove(0)
    };
    let stored = describe(bytes::Bytes::new());
    assert_eq!(stored.name, "narrow");
    assert_eq!(describe(stored.policy).name, "proposed");
}
