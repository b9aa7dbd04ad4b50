//! Real-world configuration files, environment variables and arguments.
#![cfg(feature = "ci")]

use std::process::Command;

use harness::binaries::binary;
use harness::clients::{self, millrace_command};
use harness::cluster::{Cluster, Role, broker};
use harness::session::{RunningCommand, cluster_with_records, run, run_with_input};

/// Encodes text as Notepad and PowerShell save it.
fn encode_with_bom(text: &str) -> [Vec<u8>; 2] {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    [
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        text.into(),
    ]
}

fn encode_latin_1(text: &str) -> Vec<u8> {
    text.chars().map(|letter| letter.try_into().unwrap()).collect()
}

#[test]
fn a_broker_and_the_command_read_their_files_in_every_encoding() {
    let mut cluster = Cluster::builder().start().unwrap();
    let file = cluster.config_path(broker(1)).unwrap();
    let text = format!(
        "broker.rack=Zürich\n# Größe\n{}",
        std::fs::read_to_string(&file).unwrap()
    );
    let client = cluster.dir().join("client.properties");
    let properties = format!("bootstrap.servers={}\n# Größe\n", cluster.bootstrap());
    let all = |text: &str| encode_with_bom(text).into_iter().chain([encode_latin_1(text)]);
    for (saved, properties) in all(&text).zip(all(&properties)) {
        cluster.terminate(broker(1)).unwrap();
        std::fs::write(&file, saved).unwrap();
        std::fs::write(&client, properties).unwrap();
        cluster.start_all().unwrap();
        let output = RunningCommand::spawn("", &format!("status --command-config {}", client.display()))
            .finish()
            .success();
        assert!(output.contains("  Zürich\n"), "{output}");
    }
}

#[test]
fn empty_variables_are_unset_and_lists_tolerate_whitespace() {
    let cluster = (Cluster::builder().environment(Role::Broker, "MILLRACE_CONF_LOG_DIRS", ""))
        .environment(Role::Controller, "MILLRACE_CONF_NODE_ID", " ")
        .start()
        .unwrap();
    let mut status = millrace_command(
        &format!(" PLAINTEXT://{0}, ,{0},\r\n", cluster.bootstrap()),
        "status",
    )
    .unwrap();
    status.envs(
        [
            "MILLRACE_CONTROLLERS",
            "MILLRACE_COMMAND_CONFIG",
            "MILLRACE_CLIENT_SECURITY_PROTOCOL",
        ]
        .map(|name| (name, "")),
    );
    clients::run(status, b"").unwrap();
    run(&cluster, "status --bootstrap ,").expect_exit(2, "the list is empty");
}

#[test]
fn duplicate_log_dir_is_reported_without_a_controller() {
    let cluster = Cluster::builder().prepare().unwrap();
    let (data, link) = (cluster.data_dir(broker(1)).unwrap(), cluster.dir().join("link"));
    std::os::unix::fs::symlink(&data, &link).unwrap();
    for second in [data.join("."), link] {
        let mut node = Command::new("timeout");
        node.arg("60")
            .arg(binary("millrace-broker").unwrap())
            .arg("--config")
            .arg(cluster.config_path(broker(1)).unwrap());
        let ended = node
            .arg(format!("--set=log.dirs={},{}", data.display(), second.display()))
            .output()
            .unwrap();
        assert_eq!(ended.status.code(), Some(2));
        assert!(
            String::from_utf8_lossy(&ended.stderr).contains("are the same directory"),
            "{ended:?}"
        );
    }
}

#[test]
fn produce_splits_lines_in_every_encoding() {
    const TEXT: &str = "Äpfel;4\npears;5\n";
    let cluster = cluster_with_records(&[0]);
    let last = |count: u32| {
        run(
            &cluster,
            &format!("consume t --offset -{count} --exit-at-end --timeout -1"),
        )
        .success()
    };
    for saved in encode_with_bom(TEXT) {
        run_with_input(&cluster, "produce t", saved).success();
    }
    run_with_input(
        &cluster,
        "produce t --encoding latin-1 --acks -1",
        encode_latin_1(TEXT),
    )
    .success();
    run_with_input(&cluster, "produce t --skip-empty", format!("\n{TEXT} \n")).success();
    assert_eq!(last(99), TEXT.repeat(4));
    run_with_input(&cluster, "produce t --key-separator ;", format!("\n{TEXT}\r\n")).success();
    run_with_input(&cluster, "produce t --raw", "a\r\n").success();
    run_with_input(&cluster, "produce t", "b\n\n").expect_exit(0, "line 2 is blank");
    assert_eq!(last(5), "4\n5\na\r\nb\n\n");
    run_with_input(&cluster, "produce t", encode_latin_1(TEXT)).expect_exit(0, "line 1 is not UTF-8");
    run_with_input(&cluster, "produce t", b"\xff\xfe\0\0a\0\0\0").expect_exit(1, "UTF-32");
}
