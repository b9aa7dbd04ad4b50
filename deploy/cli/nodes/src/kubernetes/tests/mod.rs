//! Tests of how Kubernetes objects are interpreted and written.

mod users;

use std::cell::RefCell;
use std::collections::BTreeMap;

use clap::{Args, Command};
use findings::snapshot::BrokerView;
use host::WallMs;
use serde_json::{Value, json};

use super::api::{ApiError, KubeApi, secret_entry};
use super::{locate, scale, secrets};
use crate::certificates::certificate::CertificateInfo;

const DAY: i64 = 24 * 60 * 60 * 1_000;
const SECRETS_ARGS: &str =
    "--release=r --admin=root --controller-names=*.c --broker-names=*.b,r --services=x=y --valid=90d";

/// Objects by `kind/name`, and the names of those that were written.
#[derive(Default)]
struct FakeApi(RefCell<BTreeMap<String, Value>>, RefCell<Vec<String>>);

impl KubeApi for FakeApi {
    async fn get(&self, kind: &str, name: &str) -> Result<Option<Value>, ApiError> {
        Ok(self.0.borrow().get(&format!("{kind}/{name}")).cloned())
    }

    async fn list(&self, kind: &str, _: &str) -> Result<Vec<Value>, ApiError> {
        let all = self.0.borrow().clone().into_iter();
        Ok(all
            .filter_map(|(path, object)| path.starts_with(kind).then_some(object))
            .collect())
    }

    async fn write(&self, kind: &str, object: &Value) -> Result<(), ApiError> {
        let name = object["metadata"]["name"].as_str().unwrap();
        self.put(&format!("{kind}/{name}"), object.clone());
        self.1.borrow_mut().push(name.to_owned());
        Ok(())
    }
}

fn args<A: Args>(line: &str) -> A {
    let command = A::augment_args(Command::new("millrace").no_binary_name(true));
    A::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
}

impl FakeApi {
    fn put(&self, path: &str, object: Value) {
        self.0.borrow_mut().insert(path.to_owned(), object);
    }

    /// Reconciles on the given day and returns the names of the written Secrets.
    async fn reconcile_on_day(&self, line: &str, day: i64) -> Result<String, String> {
        secrets::reconcile(self, &args(line), WallMs((20_000 + day) * DAY)).await?;
        Ok(self.1.take().join(" "))
    }

    async fn locate(&self, line: &str) -> Result<String, String> {
        let lines = locate::property_lines(self, &args(&format!("--pod=b-0 --to=f {line}"))).await?;
        Ok(lines.join(" ").replace('\\', ""))
    }

    /// Schedules the pod `b-0` on a worker node with this address.
    fn schedule_pod(&self, address: &str) {
        let addresses = json!([{ "type": "InternalIP", "address": "10.0.0.1" }, { "type": "ExternalIP", "address": address }]);
        let node =
            json!({ "metadata": { "labels": { "zone": "north" } }, "status": { "addresses": addresses } });
        self.put("nodes/n", node);
        self.put("pods/b-0", json!({ "spec": { "nodeName": "n" } }));
    }

    fn put_service(&self, kind: &str, ingress: &Value) {
        let selector = json!({ "statefulset.kubernetes.io/pod-name": "b-0" });
        let spec =
            json!({ "type": kind, "selector": selector, "ports": [{ "port": 9094, "nodePort": 31000 }] });
        self.put(
            "services/s",
            json!({ "spec": spec, "status": { "loadBalancer": { "ingress": [ingress] } } }),
        );
    }
}

#[tokio::test]
async fn secrets_are_created_once_and_certificates_renewed_with_a_third_left() {
    let api = FakeApi::default();
    let both = "r-controller-tls r-broker-tls";
    assert_eq!(
        api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap(),
        format!("r-admin r-authority r-trust {both}")
    );
    for (day, written) in [(0, ""), (59, ""), (61, both), (62, ""), (3640, both), (3645, "")] {
        assert_eq!(
            api.reconcile_on_day(SECRETS_ARGS, day).await.unwrap(),
            written,
            "day {day}"
        );
    }
    assert!(
        api.reconcile_on_day(SECRETS_ARGS, 3651)
            .await
            .unwrap_err()
            .contains("r-authority expired")
    );
    let text = |name: &str, key| secret_entry(&api.0.borrow()[&format!("secrets/{name}")], key).unwrap();
    assert_eq!(
        CertificateInfo::parse_pem(&text("r-broker-tls", "tls.crt"))
            .unwrap()
            .0
            .subject,
        "CN=r-broker"
    );
    assert_eq!(text("r-admin", "username"), "root");
    assert_eq!(text("r-trust", "ca.crt"), text("r-broker-tls", "ca.crt"));
    assert!(!text("r-trust", "ca.crt").contains("KEY") && !text("r-broker-tls", "tls.crt").contains("KEY"));
}

#[tokio::test]
async fn only_requested_secrets_are_created() {
    assert_eq!(
        FakeApi::default()
            .reconcile_on_day("--release=r --admin=root", 0)
            .await
            .unwrap(),
        "r-admin"
    );
    let written = FakeApi::default()
        .reconcile_on_day(&SECRETS_ARGS.replace("--admin=root", ""), 0)
        .await;
    assert!(written.unwrap().starts_with("r-authority"));
}

#[tokio::test]
async fn missing_ca_is_not_replaced_while_the_trust_secret_exists() {
    let api = FakeApi::default();
    api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap();
    api.0.borrow_mut().remove("secrets/r-authority");
    assert!(
        api.reconcile_on_day(SECRETS_ARGS, 1)
            .await
            .unwrap_err()
            .contains("delete r-trust")
    );
    api.0.borrow_mut().remove("secrets/r-trust");
    assert_eq!(
        api.reconcile_on_day(SECRETS_ARGS, 1).await.unwrap(),
        "r-authority r-trust r-controller-tls r-broker-tls"
    );
}

#[tokio::test]
async fn rack_and_replica_selector_come_from_the_node_label_if_present() {
    let api = FakeApi::default();
    assert!(api.locate("--rack-label=zone").await.is_err());
    api.schedule_pod("192.0.2.1");
    assert_eq!(
        api.locate("--rack-label=zone").await.unwrap(),
        "broker.rack=north replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"
    );
    assert_eq!(api.locate("--rack-label=row").await.unwrap(), "");
}

#[tokio::test]
async fn rescheduled_broker_waits_until_its_address_is_certified() {
    let api = FakeApi::default();
    api.put_service("NodePort", &Value::Null);
    api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap();
    let line = "--service=s --advertised=A://a:1,B://b:2 --certified-by=r-broker-tls";
    for (address, dialled) in [("192.0.2.1", "192.0.2.1"), ("2001:db8::1", "[2001:db8::1]")] {
        api.schedule_pod(address);
        assert!(api.locate(line).await.unwrap_err().contains("does not include"));
        assert_eq!(
            api.reconcile_on_day(SECRETS_ARGS, 1).await.unwrap(),
            "r-broker-tls"
        );
        assert_eq!(
            api.locate(line).await.unwrap(),
            format!("advertised.listeners=A://a:1,B://b:2,EXTERNAL://{dialled}:31000")
        );
    }
    api.schedule_pod("192.0.2.1");
    assert!(api.locate(line).await.is_ok());
}

#[tokio::test]
async fn a_wildcard_certifies_the_hosts_of_its_own_domain_only() {
    let api = FakeApi::default();
    api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap();
    api.put_service("ClusterIP", &Value::Null);
    let line = "--service=s --certified-by=r-broker-tls";

    assert!(api.locate(&format!("{line} --host=kafka-0.b")).await.is_ok());
    let error = api.locate(&format!("{line} --host=0.kafka.b")).await.unwrap_err();
    assert!(
        error.contains("r-broker-tls does not include 0.kafka.b"),
        "{error}"
    );
}

#[tokio::test]
async fn locate_waits_for_the_load_balancer_unless_a_host_is_given() {
    let api = FakeApi::default();
    api.put_service("LoadBalancer", &Value::Null);
    assert!(
        api.locate("--service=s")
            .await
            .unwrap_err()
            .contains("no address yet")
    );
    assert!(
        api.locate("--service=s --host=k.example")
            .await
            .unwrap()
            .ends_with("//k.example:9094")
    );
    for (key, host) in [("ip", "192.0.2.9"), ("hostname", "lb.example")] {
        api.put_service("LoadBalancer", &json!({ key: host }));
        assert!(
            api.locate("--service=s")
                .await
                .unwrap()
                .ends_with(&format!("//{host}:9094"))
        );
    }
}

#[tokio::test]
async fn voters_list_follows_the_current_replica_count() {
    let (api, line) = (FakeApi::default(), "--voter=900{ordinal}@b-{ordinal}:1");
    assert!(api.locate(line).await.is_err(), "alone it would found a cluster");
    api.put("statefulsets/b", json!({ "spec": { "replicas": 2 } }));
    assert_eq!(
        api.locate(line).await.unwrap(),
        "controller.quorum.voters=9000@b-0:1,9001@b-1:1"
    );
}

#[tokio::test]
async fn only_a_scale_down_removes_a_node() {
    let api = FakeApi::default();
    assert_eq!(scale::scaled_down(&api, "b", 3).await, Ok(None));
    for (replicas, deleted, expected) in [
        (4, None, None),
        (3, None, Some(3)),
        (0, None, None),
        (3, Some("now"), None),
    ] {
        let set = json!({ "metadata": { "deletionTimestamp": deleted }, "spec": { "replicas": replicas } });
        api.put("statefulsets/b", set);
        assert_eq!(scale::scaled_down(&api, "b", 3).await, Ok(expected));
    }
}

#[test]
fn lowest_running_leaving_pod_drains_all_leaving_brokers_of_its_set() {
    let brokers = [(2, "b"), (3, "b"), (4, "b"), (5, "b"), (6, "other")].map(|(id, set)| BrokerView {
        id,
        endpoint: format!("{set}-{id}.{set}:9091"),
        rack: None,
        fenced: id == 3,
        ..BrokerView::default()
    });
    assert_eq!(scale::leaving_brokers(&brokers, "b", 3), (vec![5, 4, 3], Some(4)));
}

/// An API server that responds to every request with one error.
struct Failing(ApiError);

impl KubeApi for Failing {
    async fn get(&self, _: &str, _: &str) -> Result<Option<Value>, ApiError> {
        Err(self.0.clone())
    }

    async fn list(&self, _: &str, _: &str) -> Result<Vec<Value>, ApiError> {
        Err(self.0.clone())
    }

    async fn write(&self, _: &str, _: &Value) -> Result<(), ApiError> {
        Err(self.0.clone())
    }
}

#[tokio::test]
async fn only_the_status_code_marks_a_request_as_denied() {
    let error = |status: u16| ApiError::Status {
        request: "GET /".to_owned(),
        status: status.try_into().unwrap(),
        message: "webhook: 403 Forbidden from upstream".to_owned(),
    };
    assert_eq!(scale::scaled_down(&Failing(error(401)), "b", 3).await, Ok(None));
    assert_eq!(scale::scaled_down(&Failing(error(403)), "b", 3).await, Ok(None));
    assert_eq!(
        scale::scaled_down(&Failing(error(500)), "b", 3).await,
        Err(error(500))
    );
}
