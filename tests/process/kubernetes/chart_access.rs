//! Checks how the chart lets clients in: racks, TLSRoutes, given passwords, and provisioned policies and subjects.
#![cfg(feature = "ci")]

use harness::needs;
use harness::tools::chart::{self, objects, render};
use serde_json::{Value, json};

fn rendered(values: &Value) -> Vec<Value> {
    objects(&render(values).unwrap()).unwrap()
}

fn rejection(values: &Value) -> String {
    render(values).map(drop).unwrap_err().to_string()
}

/// Returns the object of this kind whose name starts with `name`.
fn find<'a>(all: &'a [Value], kind: &str, name: &str) -> &'a Value {
    let is_named = |object: &Value| object["metadata"]["name"].as_str().unwrap().starts_with(name);
    let found = all
        .iter()
        .find(|object| object["kind"] == kind && is_named(object));
    found.unwrap_or_else(|| panic!("no {kind} {name}"))
}

fn broker_pod(all: &[Value]) -> &Value {
    &find(all, "StatefulSet", "millrace-broker")["spec"]["template"]
}

fn routed() -> Value {
    let route = json!({ "parentRefs": [{ "name": "edge" }], "bootstrapHost": "kafka.example.com" });
    json!({ "external": { "type": "TLSRoute", "host": "kafka-{id}.example.com", "tlsRoute": route } })
}

#[test]
fn a_rack_of_the_user_gets_the_selector_unless_the_user_may_have_set_one() {
    needs!(Helm, Python);
    let has_selector = |broker: Value| {
        let all = rendered(&json!({ "broker": broker }));
        broker_pod(&all).to_string().contains("RackAwareReplicaSelector")
    };
    let rack = json!({ "broker.rack": "${env:RACK}" });
    let variable = |name: &str| json!([{ "name": format!("MILLRACE_CONF_{name}"), "value": "other" }]);

    assert!(has_selector(json!({ "config": rack })));
    assert!(has_selector(json!({ "env": variable("BROKER_RACK") })));
    assert!(
        !has_selector(json!({})),
        "`locate` sets it, in a file that variables override"
    );
    assert!(!has_selector(
        json!({ "config": { "broker.rack": "a", "replica.selector.class": "" } })
    ));
    assert!(!has_selector(
        json!({ "config": rack, "env": variable("REPLICA_SELECTOR_CLASS") })
    ));
    assert!(!has_selector(
        json!({ "config": rack, "envFrom": [{ "secretRef": { "name": "keys" } }] })
    ));
}

#[test]
fn each_host_is_routed_to_its_broker_at_the_port_of_the_gateway() {
    needs!(Helm, Python);
    let all = rendered(&routed());
    let hop = |route: &Value| {
        let backend = &route["spec"]["rules"][0]["backendRefs"][0];
        let service = &find(&all, "Service", backend["name"].as_str().unwrap())["spec"];
        assert_eq!(service["type"], "ClusterIP");
        assert_eq!(backend["port"], 443);
        assert_eq!(
            service["ports"],
            json!([{ "name": "tcp-external", "port": 443, "targetPort": 9094 }])
        );
        json!([
            route["spec"]["hostnames"][0],
            service["selector"]["statefulset.kubernetes.io/pod-name"]
        ])
    };
    let hops: Value = all
        .iter()
        .filter(|object| object["kind"] == "TLSRoute")
        .map(hop)
        .collect();
    assert_eq!(
        hops,
        json!([
            ["kafka-0.example.com", "millrace-broker-0"],
            ["kafka-1.example.com", "millrace-broker-1"],
            ["kafka-2.example.com", "millrace-broker-2"],
            ["kafka.example.com", null],
        ])
    );
}

#[test]
fn issued_certificates_include_the_routed_hosts() {
    needs!(Helm, Python);
    let hosts = [
        "kafka-0.example.com",
        "kafka-1.example.com",
        "kafka-2.example.com",
        "kafka.example.com",
    ];
    let mut values = routed();
    let generated = find(&rendered(&values), "Deployment", "millrace-secrets").to_string();
    assert!(generated.contains(&hosts.join(",")), "{generated}");

    values["tls"] = json!({ "source": "certManager", "certManager": { "issuerRef": { "name": "shop" } } });
    let all = rendered(&values);
    let names = find(&all, "Certificate", "millrace-broker")["spec"]["dnsNames"]
        .as_array()
        .unwrap();
    assert!(names.ends_with(&hosts.map(Value::from)), "{names:?}");
}

#[test]
fn a_routed_broker_waits_for_its_name_in_the_certificate_that_it_serves() {
    needs!(Helm, Python);
    let awaits = |values: &Value, secret: &str| {
        let all = rendered(values);
        let rule = json!({ "apiGroups": [""], "resources": ["secrets"], "verbs": ["get"], "resourceNames": [secret] });
        broker_pod(&all)
            .to_string()
            .contains(&format!("--certified-by={secret}"))
            && find(&all, "Role", "millrace-broker")["rules"]
                .as_array()
                .unwrap()
                .contains(&rule)
    };
    let mut values = routed();
    assert!(awaits(&values, "millrace-broker-tls"));
    let given = json!({ "secret": "nodes" });
    values["tls"] = json!({ "source": "existing", "existing": { "broker": given, "controller": given } });
    assert!(awaits(&values, "nodes"));
    values["external"]["tlsSecret"] = json!("public");
    assert!(awaits(&values, "public"));
}

#[test]
fn routed_brokers_restart_for_a_new_port_but_not_for_a_scale_up() {
    needs!(Helm, Python);
    let mut values = routed();
    let before = rendered(&values);
    values["broker"]["replicas"] = json!(4);
    assert_eq!(broker_pod(&before), broker_pod(&rendered(&values)));
    values["external"]["tlsRoute"]["port"] = json!(9094);
    assert_ne!(broker_pod(&before), broker_pod(&rendered(&values)));
}

#[test]
fn routes_that_cannot_work_are_rejected_by_name() {
    needs!(Helm);
    for (path, value, message) in [
        ("type", json!("LoadBalancer"), "needs external.type=TLSRoute"),
        ("protocol", json!("SASL_PLAINTEXT"), "needs SSL or SASL_SSL"),
        ("host", json!("kafka.example.com"), "must contain {id}"),
        ("host", json!("Kafka-{id}.example.com"), "lowercase host name"),
        ("host", json!("192.0.2.{id}"), "lowercase host name"),
        (
            "loadBalancerSourceRanges",
            json!(["192.0.2.0/24"]),
            "configure the Gateway",
        ),
        ("tlsRoute.parentRefs", json!([]), "parentRefs is required"),
        (
            "tlsRoute.bootstrapHost",
            json!("kafka.example.com:443"),
            "without a port",
        ),
        (
            "tlsRoute.bootstrapHost",
            json!("kafka-7.example.com"),
            "gives to a broker",
        ),
    ] {
        let mut values = routed();
        *path
            .split('.')
            .fold(&mut values["external"], |inner, key| &mut inner[key]) = value;
        let rejected = rejection(&values);
        assert!(rejected.contains(message), "{path}: {rejected}");
    }
}

#[test]
fn a_password_secret_can_be_read_but_is_no_part_of_the_release() {
    needs!(Helm, Python);
    let user = json!({ "name": "shop", "namespace": "shop", "passwordSecret": { "name": "login" } });
    let all = rendered(&json!({ "provisioning": { "users": [user] } }));

    let role = find(&all, "Role", "millrace:millrace:millrace:password:shop");
    assert_eq!(role["metadata"]["namespace"], "shop");
    assert_eq!(
        role["rules"],
        json!([{ "apiGroups": [""], "resources": ["secrets"], "verbs": ["get"], "resourceNames": ["login"] }])
    );
    assert!(all.iter().all(|object| object["metadata"]["name"] != "login"));
    let pod = find(&all, "Deployment", "millrace-secrets").to_string();
    assert!(pod.contains("--password-from=shop=shop/login/password"), "{pod}");
}

#[test]
fn a_password_secret_must_not_be_one_that_the_chart_writes() {
    needs!(Helm);
    for name in ["kafka", "millrace-user-other", "millrace-admin"] {
        let users = json!([{ "name": "shop", "secret": "kafka", "passwordSecret": { "name": name } }, { "name": "other" }]);
        let rejected = rejection(&json!({ "provisioning": { "users": users } }));
        assert!(
            rejected.contains(&format!("millrace/{name}, which the chart writes")),
            "{rejected}"
        );
    }
}

#[test]
fn policies_are_applied_before_topics_and_pruned_only_if_one_is_listed() {
    needs!(Helm, Python);
    let first_steps = |policies: Value| {
        let all = rendered(&json!({ "provisioning": { "policies": policies, "prune": true } }));
        let steps =
            find(&all, "Job", "millrace-apply")["spec"]["template"]["spec"]["initContainers"].as_array();
        steps.unwrap()[1..]
            .iter()
            .map(|step| step["args"].clone())
            .collect::<Value>()
    };
    assert_eq!(
        first_steps(json!([{ "name": "small", "partitions": "..4" }])),
        json!([["apply", "--file=/etc/millrace/apply/policies.yaml", "--prune"]])
    );
    assert_eq!(first_steps(json!([])), json!([]));
}

#[test]
fn subjects_and_their_files_are_applied_with_the_topics_once_the_registry_serves() {
    needs!(Helm, Python);
    let (subjects, text) = (
        json!([{ "name": "key", "schema-file": "key.avsc" }]),
        "{\n  \"type\": \"string\"\n}\n",
    );
    let all = rendered(&json!({
        "schemaRegistry": { "enabled": true },
        "provisioning": { "subjects": subjects, "schemaFiles": { "key.avsc": text } },
    }));

    let files = &find(&all, "ConfigMap", "millrace-apply")["data"];
    assert_eq!(files["key.avsc"], text);
    let file = objects(files["topics.yaml"].as_str().unwrap().as_bytes()).unwrap();
    assert_eq!(file, [json!({ "subjects": subjects, "topics": [] })]);
    let wait = &find(&all, "Job", "millrace-apply")["spec"]["template"]["spec"]["initContainers"][0];
    assert_eq!(wait["args"][3], "--schema-registry");
}

#[test]
fn subjects_without_a_registry_or_a_file_are_rejected_by_name() {
    needs!(Helm);
    let earlier = json!([{ "version": 1, "schema-file": "old.avsc" }]);
    let subjects = json!([{ "name": "key", "schema": "\"string\"", "earlier-versions": earlier }]);
    let mut values = json!({ "provisioning": { "subjects": subjects } });
    assert!(rejection(&values).contains("needs schemaRegistry.enabled=true"));
    values["schemaRegistry"]["enabled"] = json!(true);
    assert!(rejection(&values).contains("old.avsc of key is not in provisioning.schemaFiles"));
    values["provisioning"]["schemaFiles"] = json!({ "topics.yaml": "" });
    assert!(rejection(&values).contains("\"topics.yaml\" cannot be the name of a file"));
}

#[test]
fn the_keda_example_matches_the_default_client_listener() {
    needs!(Helm, Python);
    let example = objects(&std::fs::read(chart::path("keda/consumers.yaml")).unwrap()).unwrap();
    let trigger = &find(&example, "ScaledObject", "shop")["spec"]["triggers"][0]["metadata"];
    let all = rendered(&json!({}));

    let port = &find(&all, "Service", "millrace")["spec"]["ports"][0]["port"];
    assert_eq!(
        trigger["bootstrapServers"],
        format!("millrace.millrace.svc:{port}")
    );
    assert_eq!(
        (&trigger["tls"], &trigger["sasl"]),
        (&json!("enable"), &json!("scram_sha512"))
    );
    let pod = broker_pod(&all).to_string();
    assert!(pod.contains("CLIENTS:SASL_SSL") && pod.contains("sasl.enabled.mechanisms=SCRAM-SHA-512"));
}
