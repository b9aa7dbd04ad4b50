//! Checks what the chart's optional features render.
#![cfg(feature = "ci")]

use harness::needs;
use harness::tools::chart::{objects, render};
use serde_json::{Value, json};

fn rendered(values: &Value) -> Vec<Value> {
    objects(&render(values).unwrap()).unwrap()
}

/// Returns the first object of a kind by name. Among the StatefulSets, that is the brokers'.
fn first(kind: &str, values: &Value) -> Value {
    rendered(values)
        .into_iter()
        .find(|object| object["kind"] == kind)
        .unwrap()
}

#[test]
fn as_a_dependency_every_object_has_the_given_name_and_labels() {
    needs!(Helm, Python);
    let all = rendered(&json!({
        "enabled": true, "fullnameOverride": "events", "commonLabels": { "team": 1 },
        "console": { "enabled": true }, "drills": true, "backup": { "enabled": true }, "monitoring": { "enabled": true },
        "provisioning": { "users": [{ "name": "shop" }], "prune": true },
    }));
    for object in all {
        assert!(
            object["metadata"]["name"].as_str().unwrap().contains("events"),
            "{object}"
        );
        assert_eq!(object["metadata"]["labels"]["team"], "1", "{object}");
        let pod = object.pointer("/spec/template/metadata/labels");
        assert!(pod.is_none_or(|labels| labels["team"] == "1"), "{object}");
    }
}

#[test]
fn in_the_namespace_of_a_user_the_release_can_access_only_its_secret() {
    needs!(Helm, Python);
    let mut all =
        rendered(&json!({ "provisioning": { "users": [{ "name": "Web_Shop", "namespace": "shop" }] } }));
    all.retain(|object| object["metadata"]["namespace"] == "shop");
    let [role, _binding, secret] = &all[..] else {
        panic!("{all:?}")
    };
    let name = "millrace-user-web-shop";
    assert_eq!(
        role["rules"],
        json!([{ "apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "update"], "resourceNames": [name] }])
    );
    assert_eq!(secret["metadata"]["name"], name);
    assert!(secret["data"].is_null());
}

#[test]
fn a_changed_topic_starts_a_new_job_that_never_prunes_topics() {
    needs!(Helm, Python);
    let job = |name| {
        first(
            "Job",
            &json!({ "provisioning": { "topics": [{ "name": name }], "prune": true } }),
        )
    };
    let (one, other) = (job("orders"), job("carts"));
    assert_ne!(one["metadata"]["name"], other["metadata"]["name"]);
    let containers = &one["spec"]["template"]["spec"]["containers"];
    assert_eq!(containers[0]["args"][2], "--prune");
    assert_eq!(
        containers[1]["args"],
        json!(["apply", "--file=/etc/millrace/apply/topics.yaml"])
    );
}

#[test]
fn added_anti_affinity_keeps_one_broker_per_worker_node() {
    needs!(Helm, Python);
    let kind = "requiredDuringSchedulingIgnoredDuringExecution";
    let affinity = json!({ "podAntiAffinity": { kind: [{ "topologyKey": "row" }] } });
    let set = first("StatefulSet", &json!({ "broker": { "affinity": affinity } }));
    let terms = &set["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"][kind];
    assert_eq!(terms[0]["topologyKey"], "kubernetes.io/hostname");
    assert_eq!(terms[1]["topologyKey"], "row");
}

#[test]
fn each_volume_of_a_broker_is_a_log_directory() {
    needs!(Helm, Python);
    let set = first("StatefulSet", &json!({ "broker": { "volume": { "count": 2 } } }));
    let node = &set["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(
        set["spec"]["volumeClaimTemplates"][1]["metadata"]["name"],
        "data-1"
    );
    assert_eq!(
        node["volumeMounts"][1],
        json!({ "name": "data-1", "mountPath": "/var/lib/millrace-1" })
    );
    assert!(
        node["args"]
            .to_string()
            .contains("log.dirs=/var/lib/millrace/data,/var/lib/millrace-1/data")
    );
}

#[test]
fn the_console_has_a_service_only_with_tls_and_sign_in() {
    needs!(Helm, Python);
    let console = |values: Value| {
        let mut all = rendered(&values);
        all.retain(|object| object["metadata"]["name"] == "millrace-console");
        let args = all[0]["spec"]["template"]["spec"]["containers"][0]["args"].clone();
        (args, all.iter().any(|object| object["kind"] == "Service"))
    };
    let sign_in = "--sign-in-bootstrap=millrace.$(NAMESPACE).svc.cluster.local:9092";
    assert_eq!(
        console(json!({ "console": { "enabled": true } })),
        (json!([sign_in]), false)
    );
    assert_eq!(
        console(
            json!({ "console": { "enabled": true, "readOnly": true }, "clients": { "protocol": "SSL" } })
        ),
        (
            json!(["--token-file=/etc/millrace/admin/password", "--read-only"]),
            false
        )
    );
    let public = [
        "--listen=0.0.0.0:9080",
        "--tls-keystore=/etc/millrace/console",
        "--allowed-host=a,b",
        sign_in,
    ];
    assert_eq!(
        console(json!({ "console": { "enabled": true, "tlsSecret": "web", "hosts": ["a", "b"] } })),
        (json!(public), true)
    );
}

/// With `OnFailure`, Kubernetes deleted the pod of a failed backup, and the reason with it.
#[test]
fn the_pod_of_a_failed_backup_is_kept() {
    needs!(Helm, Python);
    let job = first("CronJob", &json!({ "backup": { "enabled": true } }));
    assert_eq!(
        job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["restartPolicy"],
        "Never"
    );
}

/// `helm upgrade --reuse-values` passes the defaults of the previous chart, which lack these keys.
#[test]
fn values_reused_from_a_chart_with_provisioning_get_the_newer_defaults() {
    needs!(Helm, Python);
    let older = json!({
        "external": { "tlsRoute": null },
        "monitoring": { "enabled": true, "consumerLagSeconds": null, "shareGroupLag": null },
        "provisioning": { "policies": null, "subjects": null, "schemaFiles": null, "prune": true },
        "backup": { "enabled": true, "timeZone": null },
    });
    let newer = json!({ "monitoring": { "enabled": true }, "provisioning": { "prune": true }, "backup": { "enabled": true } });
    assert_eq!(rendered(&older), rendered(&newer));
}
