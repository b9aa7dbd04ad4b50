//! The audit log of brokers, controllers, the schema registry and the console.
#![cfg(feature = "ci")]

use std::fs;

use anyhow::ensure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::cluster::{Cluster, broker, controller};
use harness::console::{Console, hidden_field};
use harness::raw::Connection;
use harness::raw::admin::ConfigOp;
use harness::session::{run, run_with_input};
use harness::{TIMEOUT, clients, http_probe, queries, wait};
use wire::messages::{CreateDelegationTokenRequest, ExpireDelegationTokenRequest, delete_records};

use super::fixture::{search, wait_for_event};
use crate::authentication::fixture::{
    PASSWORD, addresses, authenticate, builder, connect, properties, run_as,
};
use crate::schema_registry::fixture::RegistryCluster;

const TOPIC: &str = "__millrace_audit";

/// Nodes run in the cluster's directory, and all append to this file.
fn file(cluster: &Cluster) -> String {
    cluster.dir().join("audit.log").display().to_string()
}

#[test]
fn topic_has_the_events_of_brokers_and_controllers_and_no_secret() {
    let cluster = builder(2)
        .set("audit.log.topic.enable", true)
        .set("offsets.topic.replication.factor", 2)
        .start()
        .unwrap();
    run(&cluster, "topic create orders --config retention.ms=5000000").success();
    run(&cluster, "acl create --allow User:ann --producer --topic orders").success();
    run_with_input(&cluster, "user set carl --password-file /dev/stdin", "hush-1").success();
    let changes = [("custom.password", ConfigOp::Set("hush-2"))];
    connect(&cluster, "eve").alter_config(4, "", &changes).unwrap();
    assert!(authenticate(&addresses(&cluster)[1], &properties("bob", "hush-3")).is_err());
    let failed = wait_for_event(
        &cluster,
        "--kind authentication --principal bob --failed --operation plain",
    );
    assert_eq!(
        (&failed["class_uid"], &failed["dst_endpoint"]["name"]),
        (&3002.into(), &"broker-2".into())
    );
    for _ in 0..3 {
        run_as(&cluster, "ann", "produce orders --value hush-4").success();
    }
    connect(&cluster, "ann").delete_topics(&["orders"]).unwrap();

    let created = wait_for_event(&cluster, "--kind admin --operation CreateTopics --resource ord*");
    assert_eq!(
        created["resources"][1]["data"]["change"],
        "set retention.ms=5000000"
    );
    let denied = wait_for_event(
        &cluster,
        "--kind denial --principal User:ann --operation delete --from 127.0.0.1",
    );
    assert_eq!(denied["dst_endpoint"]["name"], "controller-101");
    assert_eq!(
        wait_for_event(&cluster, "--kind admin --principal ann")["status_detail"],
        "TOPIC_AUTHORIZATION_FAILED"
    );
    wait_for_event(&cluster, "--kind admin --resource carl");
    let writes = "--kind access --principal ann --operation write --resource orders";
    assert_eq!(wait_for_event(&cluster, writes)["count"], 1);
    assert_eq!(search(&cluster, writes).unwrap().len(), 1);
    let all = run(&cluster, "audit --json --since 1h").success();
    assert!(
        all.contains("custom.password=[hidden]") && !all.contains("hush") && !all.contains(PASSWORD),
        "{all}"
    );
    assert_eq!(run(&cluster, "audit --until 1h").success(), "");

    run(&cluster, &format!("produce {TOPIC} --value forged")).expect_exit(1, "only brokers write");
    assert!(!run(&cluster, "export").success().contains(TOPIC));
}

#[test]
fn events_survive_a_new_leader_and_the_stop_of_all_brokers() {
    let mut cluster = builder(2)
        .set("audit.log.topic.enable", true)
        .set("offsets.topic.replication.factor", 2)
        .start()
        .unwrap();
    wait_for_event(&cluster, "--operation start");
    queries::wait_for_full_isr(&cluster.bootstrap(), TOPIC, TIMEOUT).unwrap();
    let leader = queries::partitions(&cluster.bootstrap(), TOPIC).unwrap()[0].leader;
    cluster.terminate(broker(leader.try_into().unwrap())).unwrap();
    let mut eve = authenticate(
        &addresses(&cluster)[usize::from(leader == 1)],
        &properties("eve", PASSWORD),
    )
    .unwrap();
    eve.delete_topics(&["after-failover"]).unwrap();
    wait_for_event(
        &cluster,
        "--kind denial --resource after-failover --operation describe",
    );
    wait_for_event(
        &cluster,
        "--kind denial --resource after-failover --operation delete",
    );

    cluster.kill(broker(if leader == 1 { 2 } else { 1 })).unwrap();
    cluster.terminate(controller(1)).unwrap();
    wait_for_event(
        &cluster,
        &format!("{}/node-101.log --operation stop", cluster.dir().display()),
    );
}

#[test]
fn flood_is_counted_and_marked_and_hides_no_other_event() {
    let cluster = builder(1)
        .set("audit.log.file", "audit.log")
        .set("audit.log.queue.bytes", 1 << 20)
        .start()
        .unwrap();
    let file = file(&cluster);
    let mut eve = connect(&cluster, "eve");
    let mut bob = connect(&cluster, "bob");
    for round in 0..10 {
        let names = Vec::from_iter((0..3000).map(|number| format!("noise-{round}-{number}")));
        eve.metadata(Some(&Vec::from_iter(names.iter().map(String::as_str))))
            .unwrap();
        bob.metadata(Some(&[&format!("wanted-{round}\n\u{1b}[2J")]))
            .unwrap();
    }
    wait_for_event(&cluster, &format!("{file} --resource wanted-9*"));

    let count = |filter: &str| -> u64 {
        let events = search(&cluster, &format!("{file} {filter}")).unwrap();
        events.iter().map(|event| event["count"].as_u64().unwrap()).sum()
    };
    let lost = count("--kind loss --principal eve");
    assert!(lost > 0);
    assert_eq!(lost + count("--kind denial --principal eve"), 30_000);
    let scrape = http_probe::scrape(&cluster.metrics_address(broker(1)).unwrap()).unwrap();
    assert_eq!(
        http_probe::value(&scrape.body, "millrace_audit_events_lost_total").unwrap(),
        lost as f64
    );
    let shown =
        run(&cluster, &format!("audit {file} --kind denial --principal bob")).expect_exit(0, "has lost");
    assert!(
        shown.lines().count() == 10 && !shown.contains('\u{1b}'),
        "{shown}"
    );
}

#[test]
fn file_is_rotated_and_keeps_events_while_it_cannot_be_written() {
    let mut cluster = builder(1)
        .set("audit.log.file", "audit.log")
        .set("audit.log.access.interval.ms", 1000)
        .prepare()
        .unwrap();
    cluster
        .configure(controller(1), &[("audit.log.file", "")])
        .unwrap();
    cluster.start_all().unwrap();
    cluster.wait_until_serving().unwrap();
    let file = file(&cluster);
    run(&cluster, "topic create orders").success();
    let mut leader = queries::leader(&cluster.bootstrap(), "orders", 0).unwrap();
    wait::until("the access in a second interval", TIMEOUT, || {
        leader.fetch("orders", 0, 0, Default::default())?;
        ensure!(search(&cluster, &format!("{file} --operation read"))?.len() >= 2);
        Ok(())
    })
    .unwrap();

    let config = cluster.config_path(broker(1)).unwrap();
    cluster
        .configure(broker(1), &[("audit.log.file", "/dev/null/audit.log")])
        .unwrap();
    run(&cluster, &format!("config check {}", config.display())).expect_exit(2, "is not a directory");

    let link = cluster.dir().join("link");
    std::os::unix::fs::symlink("/dev/full", &link).unwrap();
    fs::rename(link, &file).unwrap();
    run(&cluster, "topic create delayed").success();
    wait::until("the problem in the status", TIMEOUT, || {
        for command in ["status", "explain"] {
            let output = clients::millrace_command(&cluster.bootstrap(), command)?.output()?;
            ensure!(String::from_utf8(output.stdout)?.contains("cannot write the audit log"));
        }
        Ok(())
    })
    .unwrap();
    fs::remove_file(&file).unwrap();
    wait_for_event(&cluster, &format!("{file} --kind admin --resource delayed"));
}

#[test]
fn registry_and_console_record_their_users() {
    let registry =
        RegistryCluster::start(builder(1).set("audit.log.file", "audit.log"), "SASL_PLAINTEXT").unwrap();
    let cluster = &registry.cluster;
    let file = file(cluster);
    run(cluster, "acl create --allow User:ann --to write --topic orders").success();
    for (user, password, is_allowed) in [
        ("ann", PASSWORD, true),
        ("bob", PASSWORD, false),
        ("eve", "hush", false),
    ] {
        let mut connection = registry.connect(broker(1)).unwrap();
        connection.headers += &format!(
            "Authorization: Basic {}\r\n",
            STANDARD.encode(format!("{user}:{password}"))
        );
        assert_eq!(connection.register("orders-value", "Order").is_ok(), is_allowed);
    }

    let console = Console::start(&cluster.bootstrap(), &["--audit-log", &file]).unwrap();
    let session = console.session().unwrap();
    session.get("/?token=hush").unwrap();
    session.wait_for("/security", "User:ann").unwrap();
    let preview = session.post("/change/topic", "topic=made&name=made").unwrap();
    session
        .post(
            "/confirm",
            &format!("preview={}", hidden_field(preview.body(), "preview").unwrap()),
        )
        .unwrap();

    for filter in [
        "--kind authentication --principal ann --operation http",
        "--kind admin --principal ann --resource orders-value",
        "--kind denial --principal bob --resource orders",
        "--kind authentication --principal eve --failed",
        "--kind authentication --principal Console:token",
        "--kind access --resource /security",
        "--kind admin --principal Console:token --resource made",
    ] {
        wait_for_event(cluster, &format!("{file} {filter}"));
    }
    let text = fs::read_to_string(file).unwrap();
    assert!(
        text.contains("wrong token") && !text.contains("hush") && !text.contains(PASSWORD),
        "{text}"
    );
}

#[test]
fn events_tell_what_a_response_alone_does_not_and_hide_passwords_in_urls() {
    let cluster = builder(1).set("audit.log.file", "audit.log").start().unwrap();
    let file = file(&cluster);
    for url in [
        "https://ann:hush@id.example",
        "jdbc:x://h;key=hush",
        "scott/hush@h:1521",
    ] {
        let change = ("sasl.oauthbearer.jwks.endpoint.url", ConfigOp::Set(url));
        connect(&cluster, "eve").alter_config(4, "", &[change]).unwrap();
    }
    run_as(&cluster, "eve", "policy list").expect_exit(1, "Describe on the cluster");
    let mut ann = connect(&cluster, "ann");
    let token = ann.call(3, &CreateDelegationTokenRequest::default()).unwrap();
    for expiry_time_period_ms in [600_000, -1] {
        let hmac = token.hmac.clone();
        ann.call(
            2,
            &ExpireDelegationTokenRequest {
                hmac,
                expiry_time_period_ms,
            },
        )
        .unwrap();
    }
    ann.delete_topics(&["last"]).unwrap();

    wait_for_event(&cluster, &format!("{file} --kind admin --resource last"));
    wait_for_event(
        &cluster,
        &format!("{file} --kind denial --principal eve --operation DescribePolicies"),
    );
    let events = search(&cluster, &format!("{file} --operation ExpireDelegationToken")).unwrap();
    let changes = Vec::from_iter(
        events
            .iter()
            .map(|event| event["resources"][0]["data"]["change"].as_str().unwrap()),
    );
    assert!(
        changes[0].starts_with("set expiry period-ms=600000 expires-at=") && changes[1].starts_with("revoke"),
        "{changes:?}"
    );
    assert!(!fs::read_to_string(file).unwrap().contains("hush"));
}

#[test]
fn change_is_not_hidden_by_failing_entries_and_a_repeated_one_is_not_called_a_success() {
    let cluster = builder(1).set("audit.log.file", "audit.log").start().unwrap();
    let file = file(&cluster);
    let mut admin = Connection::open(&cluster.bootstrap()).unwrap();
    run(&cluster, "topic create orders --partitions 1").success();
    let partition = |offset| delete_records::DeleteRecordsPartition {
        partition_index: 0,
        offset,
    };
    let repeated = delete_records::DeleteRecordsRequest {
        topics: vec![delete_records::DeleteRecordsTopic {
            name: "orders".to_owned(),
            partitions: vec![partition(1000), partition(0)],
        }],
        timeout_ms: 30_000,
    };
    admin.call(2, &repeated).unwrap();
    admin
        .delete_topics(&[vec!["x"; 100_000], vec!["orders"]].concat())
        .unwrap();

    let status = |operation| {
        wait_for_event(
            &cluster,
            &format!("{file} --resource orders --operation {operation}"),
        )["status"]
            .take()
    };
    assert_eq!(
        [status("DeleteRecords"), status("DeleteTopics")],
        ["Unknown", "Success"]
    );
}
