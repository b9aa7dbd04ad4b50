//! Checks of the chart and the plain manifests that need no Kubernetes. `cargo acceptance kubernetes` runs them on a cluster.
#![cfg(feature = "ci")]

use config::{BrokerSettings, ControllerSettings, NodeConfig, Role};
use harness::needs;
use harness::tools::chart::{self, helm, kustomize, objects, path, render, run_checker, values};
use serde_json::{Value, json};

/// Returns value sets that together cover every template branch.
fn variants() -> Vec<Value> {
    let given = json!({ "secret": "nodes", "subject": "CN=nodes,O=Shop" });
    vec![
        json!({}),
        json!({
            "external": { "type": "NodePort", "firstNodePort": 31000 },
            "monitoring": { "enabled": true },
            "backup": { "enabled": true },
            "console": { "enabled": true, "tlsSecret": "web", "hosts": ["console.example.com"] },
        }),
        json!({
            "external": { "type": "LoadBalancer", "host": "kafka-{id}.example.com", "annotations": { "a": "{id}" } },
            "tls": { "source": "certManager", "certManager": { "issuerRef": { "name": "shop" } } },
            "clients": { "protocol": "SSL" },
            "console": { "enabled": true, "readOnly": true },
            "tieredStorage": static_store(),
            "controller": { "replicas": 5, "tolerations": [{ "operator": "Exists" }] },
        }),
        json!({
            "tls": { "source": "existing", "existing": { "broker": given, "controller": given } },
            "admin": { "existingSecret": "boss" },
            "placement": { "rackFromZone": false },
            "ownVolumes": false,
            "drills": true,
            "tieredStorage": { "url": "s3://records", "region": "eu-west-1", "credentials": "web-identity", "encryption": "aws:kms" },
            "broker": { "serviceAccountAnnotations": { "eks.amazonaws.com/role-arn": "role" } },
            "backup": { "enabled": true, "existingClaim": "vault" },
        }),
        values("laptop.yaml").unwrap(),
        diskless(),
        json!({
            "external": { "type": "TLSRoute", "host": "kafka-{id}.example.com", "tlsRoute": { "parentRefs": [{ "name": "edge" }] } },
            "schemaRegistry": { "enabled": true },
            "provisioning": {
                "policies": [{ "name": "small", "partitions": "..4" }],
                "subjects": [{ "name": "key", "schema": "\"string\"" }],
                "users": [{ "name": "shop", "passwordSecret": { "name": "login" } }],
            },
        }),
        json!({
            "commonAnnotations": { "revision": 1 },
            "provisioning": { "topics": [{ "name": "orders" }], "users": [{ "name": "shop", "namespace": "shop" }] },
            "scaleUp": { "rebalance": true },
            "tieredStorage": { "url": "az://records", "account": "shop", "credentials": "web-identity" },
            "external": { "type": "NodePort", "protocol": "SSL", "tlsSecret": "public", "externalTrafficPolicy": "Local" },
            "broker": {
                "config": { "log.retention.hours": 1 },
                "volume": { "count": 2 },
                "podLabels": { "team": 1 },
                "updateStrategy": { "type": "OnDelete" },
                "envFrom": [{ "secretRef": { "name": "keys" } }],
                "extraVolumes": [{ "name": "keys", "secret": { "secretName": "keys" } }],
                "extraVolumeMounts": [{ "name": "keys", "mountPath": "/keys" }],
                "extraContainers": [{ "name": "agent", "image": "agent" }],
                "extraInitContainers": [{ "name": "setup", "image": "agent" }],
            },
        }),
    ]
}

/// Has fewer brokers than the default replication factor, which diskless topics ignore.
fn diskless() -> Value {
    let mut values = values("diskless.yaml").unwrap();
    values["tieredStorage"] = static_store();
    values["broker"]["replicas"] = json!(2);
    values
}

fn static_store() -> Value {
    json!({ "url": "s3://records/shop", "endpoint": "https://store.invalid", "credentials": "static", "existingSecret": "keys" })
}

/// Returns a node's configuration variables. A value from a Secret is `SECRET/KEY`.
fn config_variables(set: &Value) -> Vec<(String, String)> {
    let pair = |variable: &Value| {
        let name = variable["name"]
            .as_str()
            .filter(|name| name.starts_with("MILLRACE_CONF_"))?;
        let secret = &variable["valueFrom"]["secretKeyRef"];
        let value = match variable["value"].as_str() {
            Some(value) => value.to_owned(),
            None => format!("{}/{}", secret["name"].as_str()?, secret["key"].as_str()?),
        };
        Some((name.to_owned(), value))
    };
    let variables = set["spec"]["template"]["spec"]["containers"][0]["env"].as_array();
    variables.unwrap().iter().filter_map(pair).collect()
}

#[test]
fn the_plain_manifests_are_what_the_chart_renders() {
    needs!(Helm, Python);
    for (dirs, values) in [
        (&["plain"][..], json!({})),
        (&["restricted"], json!({ "ownVolumes": false })),
        (
            &["plain", "monitoring"],
            json!({ "monitoring": { "enabled": true } }),
        ),
        (&["plain", "backup"], json!({ "backup": { "enabled": true } })),
        (&["plain", "drills"], json!({ "drills": true })),
    ] {
        let plain: Vec<_> = dirs.iter().map(|dir| kustomize(&path(dir)).unwrap()).collect();
        let plain = objects(&plain.join(&b"---\n"[..])).unwrap();
        let chart = objects(&render(&values).unwrap()).unwrap();
        assert_eq!(plain.len(), chart.len(), "{dirs:?}: run deploy/kubernetes/render");
        for (plain, chart) in plain.iter().zip(&chart) {
            assert_eq!(plain, chart, "{dirs:?}: run deploy/kubernetes/render");
        }
    }
    let chart = values("Chart.yaml").unwrap();
    for key in ["version", "appVersion"] {
        assert_eq!(
            chart[key],
            env!("CARGO_PKG_VERSION"),
            "run deploy/kubernetes/render"
        );
    }
}

#[test]
fn every_variant_passes_the_lints_and_fits_the_schemas() {
    needs!(Helm, Python);
    let mut all = Vec::new();
    for values in variants() {
        helm("lint --strict", &values).unwrap();
        all.extend(helm("template millrace", &values).unwrap());
    }
    run_checker("schemas", &all).unwrap();
    let misspelt = String::from_utf8(all)
        .unwrap()
        .replace("maxUnavailable", "maxUnavailible");
    let rejected = run_checker("schemas", misspelt.as_bytes()).unwrap_err();
    assert!(rejected.to_string().contains("maxUnavailible"), "{rejected}");
}

/// Returns the configuration of each StatefulSet's first pod, as the kubelet expands it: the broker, then the
/// controller.
fn configurations(values: &Value) -> Vec<NodeConfig> {
    let pair = |argument: &Value| {
        let mut text = argument.as_str()?.strip_prefix("--set=")?.replace("$$", "\0");
        for (name, value) in [
            ("ORDINAL", "0"),
            ("POD", "pod-0"),
            ("NAMESPACE", "shop"),
            ("ADMIN", "admin"),
        ] {
            text = text.replace(&format!("$({name})"), value);
        }
        assert!(!text.contains("$("), "{text}");
        let (key, value) = text.split_once('=')?;
        Some((key.to_owned(), value.replace('\0', "$")))
    };
    let config_of = |set: &Value| {
        let arguments = set["spec"]["template"]["spec"]["containers"][0]["args"].as_array();
        let sets: Vec<_> = arguments.unwrap().iter().filter_map(pair).collect();
        // Reproduce the file that the `locate` container writes.
        let init_containers = set["spec"]["template"]["spec"]["initContainers"]
            .as_array()
            .into_iter()
            .flatten();
        let mut arguments = init_containers
            .filter_map(|container| container["args"].as_array())
            .flatten();
        let located = arguments
            .find_map(|argument| argument.as_str()?.strip_prefix("--voter="))
            .map(|voter| {
                let entry = |n: u64| {
                    voter
                        .replace("{ordinal}", &n.to_string())
                        .replace("$(NAMESPACE)", "shop")
                };
                let voters: Vec<_> = (0..set["spec"]["replicas"].as_u64().unwrap())
                    .map(entry)
                    .collect();
                format!("controller.quorum.voters={}", voters.join(","))
            });
        NodeConfig::resolve(located.as_deref(), &config_variables(set), &sets).unwrap()
    };
    let all = objects(&render(values).unwrap()).unwrap();
    all.iter()
        .filter(|object| object["kind"] == "StatefulSet")
        .map(config_of)
        .collect()
}

#[test]
fn nodes_accept_the_config_of_every_variant() {
    needs!(Helm, Python);
    for values in variants() {
        let voters = values["controller"]["replicas"].as_u64().unwrap_or(3);
        let known = |config: NodeConfig| {
            assert_eq!(config::startup_warnings(&config), [] as [String; 0]);
            let voters = match config.role() {
                Role::Broker => BrokerSettings::from_config(&config).unwrap().controllers.len(),
                Role::Controller => ControllerSettings::from_config(&config).unwrap().voters.len(),
            };
            (config.node_id().0, voters as u64)
        };
        let known: Vec<_> = configurations(&values).into_iter().map(known).collect();
        // A broker that listed three addresses for a single controller never rejoined after a restore.
        assert_eq!(known, [(0, voters.min(3)), (9000, voters)]);
    }
}

#[test]
fn config_values_reach_the_node_unchanged() {
    needs!(Helm, Python);
    let rack = "a: \"b\" $(POD) $$ #c";
    let configs = configurations(&json!({
        "config": { "log.retention.bytes": 107_374_182_400_u64, "min": { "insync": { "replicas": 3 } }, "num.partitions": 4 },
        "broker": { "config": {
            "broker.rack": rack, "num.partitions": 8, "ssl.allow.san.changes": false, "authorizer.class.name": "",
            "sasl.enabled.mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-512"],
        } },
    }));
    for (key, text) in [
        ("log.retention.bytes", "107374182400"),
        ("min.insync.replicas", "3"),
        ("broker.rack", rack),
        ("num.partitions", "8"),
        ("ssl.allow.san.changes", "false"),
        ("authorizer.class.name", ""),
        ("sasl.enabled.mechanisms", "SCRAM-SHA-256,SCRAM-SHA-512"),
    ] {
        assert_eq!(configs[0].raw_value(key), Some(text), "{key}");
    }
    assert_eq!(configs[1].raw_value("num.partitions"), Some("4"));
}

#[test]
fn invalid_values_are_rejected_by_name() {
    needs!(Helm);
    for (values, named) in [
        (json!({ "brokers": {} }), "brokers"),
        (json!({ "backup": { "keep": 0 } }), "keep"),
        (json!({ "console": { "tlsSecret": "web" } }), "console.hosts"),
        (
            json!({ "console": { "serviceType": "NodePort" } }),
            "console.tlsSecret",
        ),
        (
            json!({ "console": { "tlsSecret": "web", "hosts": ["a"] }, "clients": { "protocol": "SSL" } }),
            "clients.protocol=SASL_SSL",
        ),
        (json!({ "image": { "digest": "latest" } }), "digest"),
        (json!({ "fullnameOverride": "A b" }), "fullnameOverride"),
        (
            json!({ "provisioning": { "users": [{ "name": "admin" }] } }),
            "super user",
        ),
        (
            json!({ "provisioning": { "users": [{ "name": "a" }, { "name": "A" }] } }),
            "used twice",
        ),
        (json!({ "external": { "tlsSecret": "public" } }), "external.type"),
        (
            json!({ "controller": { "volume": { "count": 2 } } }),
            "controller.volume.count",
        ),
        (json!({ "controller": { "replicas": 2 } }), "controller.replicas"),
        (
            json!({ "broker": { "replicas": 1 } }),
            "default.replication.factor",
        ),
        (
            json!({ "config": { "super.users": "User:a" } }),
            "clients.superUsers",
        ),
        (json!({ "tls": { "source": "certManager" } }), "issuerRef.name"),
        (json!({ "tls": { "source": "existing" } }), "tls.existing"),
        (json!({ "external": { "type": "ClusterIP" } }), "external.host"),
        (
            json!({ "external": { "type": "LoadBalancer", "host": "one" } }),
            "{id}",
        ),
    ] {
        let rejected = render(&values).map(drop).unwrap_err().to_string();
        assert!(rejected.contains(named), "{values}: {rejected}");
    }
}

#[test]
fn only_brokers_get_the_store_and_its_secret() {
    needs!(Helm, Python);
    let configs = configurations(&json!({ "tieredStorage": static_store() }));
    for (key, text) in [
        ("remote.log.storage.system.enable", "true"),
        ("follower.fetch.last.tiered.offset.enable", "true"),
        ("object.store.url", "s3://records/shop"),
        ("object.store.endpoint", "https://store.invalid"),
        ("object.store.access.key.id", "keys/AWS_ACCESS_KEY_ID"),
        ("object.store.secret.access.key", "keys/AWS_SECRET_ACCESS_KEY"),
    ] {
        assert_eq!(configs[0].raw_value(key), Some(text), "{key}");
        assert_eq!(configs[1].raw_value(key), None, "{key}");
    }
}

#[test]
fn brokers_get_the_secrets_of_azure_and_google_and_the_label_of_a_workload_identity() {
    needs!(Helm, Python);
    for (url, account, key, text) in [
        (
            "az://records",
            "shop",
            "object.store.azure.sas.token",
            "keys/AZURE_STORAGE_SAS_TOKEN",
        ),
        (
            "gs://records",
            "",
            "object.store.gcs.service.account.key",
            "keys/key.json",
        ),
    ] {
        let store =
            json!({ "url": url, "account": account, "credentials": "static", "existingSecret": "keys" });
        assert_eq!(
            configurations(&json!({ "tieredStorage": store }))[0].raw_value(key),
            Some(text)
        );
    }
    let all = objects(&render(variants().last().unwrap()).unwrap()).unwrap();
    let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
    let labels: Vec<_> = sets
        .map(|set| set["spec"]["template"]["metadata"]["labels"]["azure.workload.identity/use"].as_str())
        .collect();
    assert_eq!(labels, [Some("true"), None]);
}

#[test]
fn incomplete_or_conflicting_store_values_are_rejected_by_name() {
    needs!(Helm);
    let rejection = |values: Value| render(&values).map(drop).unwrap_err().to_string();
    for (key, value, message) in [
        ("url", "", "tieredStorage.url is required"),
        ("url", "file:///store", "tieredStorage.url must be"),
        ("endpoint", "store.invalid", "tieredStorage.endpoint must be"),
        ("endpoint", "", "tieredStorage.region is required"),
        ("url", "az://records", "tieredStorage.account is required"),
        ("kmsKeyId", "key", "tieredStorage.kmsKeyId needs"),
        ("credentials", "", "tieredStorage.credentials is required"),
        ("credentials", "container", "tieredStorage.existingSecret needs"),
        ("existingSecret", "", "tieredStorage.existingSecret is required"),
    ] {
        let mut store = static_store();
        store[key] = json!(value);
        let rejected = rejection(json!({ "tieredStorage": store }));
        assert!(rejected.contains(message), "{rejected}");
    }
    let no_role = json!({ "url": "s3://records", "region": "eu-west-1", "credentials": "web-identity" });
    assert!(rejection(json!({ "tieredStorage": no_role })).contains("broker.serviceAccountAnnotations"));
    let twice = json!({ "tieredStorage": static_store(), "config": { "object.store.url": "s3://other" } });
    assert!(rejection(twice).contains("use tieredStorage"));
}

/// Returns every leaf value with its key path.
fn leaves(value: &Value, keys: &[String]) -> Vec<(Vec<String>, Value)> {
    match value.as_object().filter(|inner| !inner.is_empty()) {
        None => vec![(keys.to_vec(), value.clone())],
        Some(inner) => {
            let below = |(key, value)| leaves(value, &[keys, std::slice::from_ref(key)].concat());
            inner.iter().flat_map(below).collect()
        }
    }
}

fn different_value(keys: &[String], value: &Value) -> Value {
    match (keys.join(".").as_str(), value) {
        ("image.pullPolicy", _) => json!("Never"),
        ("placement.whenZonesAreUneven", _) => json!("DoNotSchedule"),
        ("clients.protocol" | "external.protocol", _) => json!("SASL_PLAINTEXT"),
        ("external.type" | "console.serviceType", _) => json!("NodePort"),
        ("image.digest", _) => json!(format!("sha256:{:064}", 0)),
        ("external.externalTrafficPolicy", _) => json!("Local"),
        (
            "provisioning.users"
            | "provisioning.policies"
            | "provisioning.subjects"
            | "external.tlsRoute.parentRefs",
            _,
        ) => json!([{ "name": "other" }]),
        ("external.tlsRoute.bootstrapHost", _) => json!("other.example.com"),
        ("external.tlsRoute.version", _) => json!("v1alpha2"),
        ("monitoring.disabledAlerts", _) => json!(["MillraceConsumerLag"]),
        ("tieredStorage.url", _) => json!("s3://other"),
        ("tieredStorage.endpoint", _) => json!("https://other.invalid"),
        ("tieredStorage.credentials", _) => json!("container"),
        ("tieredStorage.addressing", _) => json!("virtual-hosted"),
        ("tieredStorage.checksum", _) => json!("sha256"),
        ("tieredStorage.encryption", _) => json!("AES256"),
        ("tls.source", _) => json!("generated"),
        ("balancer.mode", _) => json!("full"),
        ("logFormat", _) => json!("json"),
        ("balancer.diskLimitPercent", _) => json!(70),
        (name, Value::Number(_)) => json!(if name.starts_with("config") { 1 } else { 7 }),
        (_, Value::Bool(truth)) => json!(!truth),
        (_, Value::Array(_)) => json!(["other"]),
        (_, Value::Object(_)) => json!({ "other": "other" }),
        _ => json!("other"),
    }
}

#[test]
fn every_value_changes_what_is_rendered() {
    needs!(Helm, Python);
    let variants = variants().into_iter().skip(1);
    let mut variants: Vec<_> = variants
        .map(|values| (render(&values).unwrap(), values))
        .collect();
    for (keys, value) in leaves(&values("values.yaml").unwrap(), &[]) {
        let changes = |(baseline, values): &(Vec<u8>, Value)| {
            let mut values = values.clone();
            *keys.iter().fold(&mut values, |inner, key| &mut inner[key]) = different_value(&keys, &value);
            render(&values).is_ok_and(|after| after != *baseline)
        };
        let Some(position) = variants.iter().position(changes) else {
            panic!("{} changes nothing", keys.join("."));
        };
        // The next key probably needs the same variant, and each attempt runs Helm.
        variants[..=position].rotate_right(1);
    }
}

#[test]
fn brokers_restart_when_their_external_addresses_change() {
    needs!(Helm, Python);
    let brokers = |external: Value| {
        let all = objects(&render(&json!({ "external": external })).unwrap()).unwrap();
        all.into_iter()
            .find(|object| object["kind"] == "StatefulSet")
            .unwrap()
    };
    let baseline = brokers(json!({ "type": "NodePort" }));
    assert_ne!(baseline, brokers(json!({ "type": "LoadBalancer" })));
    assert_ne!(
        baseline,
        brokers(json!({ "type": "NodePort", "firstNodePort": 31000 }))
    );
}

#[test]
fn the_backup_pod_can_reach_the_controllers_and_writes_to_a_claim_that_outlives_the_release() {
    needs!(Helm, Python);
    let all = objects(&render(&json!({ "backup": { "enabled": true, "keep": 5 } })).unwrap()).unwrap();
    let find = |kind: &str, suffix: &str| {
        let is_named = |object: &Value| object["metadata"]["name"].as_str().unwrap().ends_with(suffix);
        all.iter()
            .find(|object| object["kind"] == kind && is_named(object))
            .unwrap()
    };
    let pod = &find("CronJob", "-backup")["spec"]["jobTemplate"]["spec"]["template"];
    let (claim, policy) = (
        find("PersistentVolumeClaim", "-backup"),
        find("NetworkPolicy", "-controller"),
    );
    let broker_volumes = &find("StatefulSet", "-broker")["spec"]["template"]["spec"]["volumes"];

    let admitted = &policy["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"];
    for (label, value) in admitted.as_object().unwrap() {
        assert_eq!(&pod["metadata"]["labels"][label], value);
    }
    let (container, volumes) = (&pod["spec"]["containers"][0], &pod["spec"]["volumes"]);
    assert_eq!(
        container["args"],
        json!(["backup", "/backups", "--keep=5", "--timeout=60"])
    );
    assert!(container["env"].to_string().contains("MILLRACE_CONTROLLERS"));
    assert_eq!(
        volumes[0]["persistentVolumeClaim"]["claimName"],
        claim["metadata"]["name"]
    );
    assert_eq!(
        volumes[1], broker_volumes[0],
        "the pod has the certificate of a node"
    );
    assert_eq!(
        claim["metadata"]["annotations"]["helm.sh/resource-policy"],
        "keep"
    );
    assert_eq!(&find("Job", "")["spec"]["template"], pod);
}

#[test]
fn scaling_between_three_and_five_replaces_no_pod_and_no_node_gets_a_token() {
    needs!(Helm, Python);
    let pods = |replicas: u32| {
        let values = json!({ "controller": { "replicas": replicas }, "broker": { "replicas": replicas } });
        let all = objects(&render(&values).unwrap()).unwrap().into_iter();
        let sets = all.filter(|object| object["kind"] == "StatefulSet");
        sets.map(|set| set["spec"]["template"].clone())
            .collect::<Vec<_>>()
    };
    let three = pods(3);
    assert_eq!(three, pods(5));
    for pod in three {
        assert_eq!(pod["spec"]["automountServiceAccountToken"], false);
        assert!(
            !pod["spec"]["containers"][0]["volumeMounts"]
                .to_string()
                .contains("account")
        );
    }
}

/// `helm upgrade --reuse-values` omits the defaults that the previous chart version did not have.
#[test]
fn missing_defaults_are_added() {
    needs!(Helm, Python);
    assert_eq!(
        chart::values("defaults.yaml").unwrap(),
        chart::values("values.yaml").unwrap(),
        "run deploy/kubernetes/render"
    );
    assert!(render(&json!({ "tieredStorage": null })).unwrap() == render(&json!({})).unwrap());
    let older = json!({ "provisioning": null, "dns": null, "broker": { "volume": { "count": null } } });
    assert!(chart::render(&older).unwrap() == chart::render(&json!({})).unwrap());
}

#[test]
fn diskless_brokers_are_ephemeral_and_only_controllers_claim_volumes() {
    needs!(Helm, Python);
    let all = objects(&render(&diskless()).unwrap()).unwrap();
    let sets: Vec<_> = all
        .iter()
        .filter(|object| object["kind"] == "StatefulSet")
        .collect();
    let (broker, controller) = (&sets[0]["spec"], &sets[1]["spec"]);
    assert!(broker["volumeClaimTemplates"].is_null());
    assert!(controller["volumeClaimTemplates"].is_array());
    let volumes = broker["template"]["spec"]["volumes"].as_array().unwrap();
    assert!(volumes.contains(&json!({ "name": "data", "emptyDir": { "sizeLimit": "10Gi" } })));
    let configs = configurations(&diskless());
    assert_eq!(configs[0].raw_value("log.dirs.ephemeral"), Some("true"));
    assert_eq!(configs[1].raw_value("log.diskless.enable"), Some("true"));
}

#[test]
fn the_balancers_values_reach_the_controllers() {
    needs!(Helm, Python);
    let settings = |values: Value| {
        config::balancer_settings(
            &Default::default(),
            &configurations(&json!({ "balancer": values }))[1],
        )
    };
    let full = settings(
        json!({ "mode": "full", "repairDelaySeconds": 60, "diskLimitPercent": 70, "throttle": 200_000_000 }),
    );
    assert_eq!(
        (
            full.mode.name(),
            full.repair_delay.as_secs(),
            full.disk_limit_percent,
            full.throttle
        ),
        ("full", 60, 70, 200_000_000)
    );
    // YAML reads an unquoted `off` as false.
    assert_eq!(settings(json!({ "mode": false })).mode.name(), "off");
}

#[test]
fn diskless_rejects_a_missing_bucket_and_settings_for_disks() {
    needs!(Helm, Python);
    let rejection = |key: &str, value: Value| {
        let mut values = diskless();
        values[key] = value;
        format!("{:#}", render(&values).unwrap_err())
    };
    assert!(rejection("tieredStorage", json!({})).contains("needs a bucket"));
    assert!(rejection("broker", json!({ "volume": { "count": 2 } })).contains("one emptyDir"));
    assert!(rejection("config", json!({ "log.dirs.ephemeral": false })).contains("managed by the chart"));
}

/// One upgrade that did both left the new pod Pending, and the old pods were never replaced.
#[test]
fn a_scale_up_onto_shared_worker_nodes_waits_until_the_running_pods_allow_it() {
    needs!(Helm, Python);
    // `helm template` looks nothing up, so a copy of the chart gives the pods to the check.
    let copy = tempfile::tempdir().unwrap();
    let mut cp = std::process::Command::new("cp");
    assert!(
        cp.arg("-r")
            .arg(path("chart"))
            .arg(copy.path())
            .status()
            .unwrap()
            .success()
    );
    let chart = copy.path().join("chart");
    let check = r#"{{ include "millrace.checkScaleUp" (list $ "broker" (list (.Files.Get "pod.json" | fromJson))) }}"#;
    std::fs::write(chart.join("templates/scale-up.yaml"), check).unwrap();
    let scale_up_from = |one_per_machine: bool| {
        let rendered = render(&json!({ "placement": { "onePerMachine": one_per_machine } })).unwrap();
        let is_brokers = |object: &Value| {
            object["kind"] == "StatefulSet" && object["metadata"]["name"] == "millrace-broker"
        };
        let set = objects(&rendered).unwrap().into_iter().find(is_brokers).unwrap();
        let pod =
            json!({ "metadata": { "name": "millrace-broker-0" }, "spec": set["spec"]["template"]["spec"] });
        std::fs::write(chart.join("pod.json"), pod.to_string()).unwrap();
        let mut helm = chart::tool("helm").unwrap();
        helm.args(["template", "millrace", "--set", "placement.onePerMachine=false"]);
        helm.arg(&chart).output().unwrap()
    };

    let error = String::from_utf8(scale_up_from(true).stderr).unwrap();
    assert!(
        error.contains("placement.onePerMachine=false and broker.replicas=1"),
        "{error}"
    );
    assert!(scale_up_from(false).status.success());
}
