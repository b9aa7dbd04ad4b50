//! Profiles choose the cluster, and keep their credentials to it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Output;

use tokio::process::Command;

use crate::fake_broker::FakeBroker;
use crate::{TOPICS, err, json, out};

/// Runs a line, which may start with variables, in a home directory.
async fn run(home: &Path, line: &str, code: i32) -> Output {
    let (variables, words): (Vec<&str>, Vec<&str>) =
        line.split(' ').partition(|word| word.starts_with("MILLRACE_"));
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
    command.env_clear().env("HOME", home).current_dir(home);
    command.envs(variables.iter().filter_map(|pair| pair.split_once('=')));
    let output = command.args(words).output().await.unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {}", err(&output));
    output
}

fn created(broker: &FakeBroker) -> Vec<String> {
    broker
        .requests()
        .iter()
        .map(|request| request.split(' ').nth(1).unwrap().to_owned())
        .collect()
}

#[tokio::test]
async fn options_come_before_variables_and_those_before_the_current_profile() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path();
    let dev = FakeBroker::serving(TOPICS).await;
    let prod = FakeBroker::serving(TOPICS).await;
    let at_prod = format!("MILLRACE_BOOTSTRAP={}", prod.address);
    run(home, &format!("profile create dev -b {}", dev.address), 0).await;
    run(home, &format!("profile create prod -b {}", prod.address), 0).await;
    run(home, "profile use DEV", 0).await;
    run(home, "profile use prod --dry-run", 0).await;
    run(home, "profile delete dev --dry-run", 0).await;
    run(home, &format!("profile create dev -b {}", prod.address), 2).await;

    run(home, "topic create current", 0).await;
    run(home, "MILLRACE_PROFILE=prod topic create named", 0).await;
    run(home, &format!("{at_prod} topic create variable"), 0).await;
    run(home, &format!("{at_prod} --profile dev topic create option"), 0).await;
    run(
        home,
        &format!("{at_prod} MILLRACE_PROFILE=dev topic create unclear"),
        2,
    )
    .await;
    run(home, "topic create lost --profile missing", 2).await;
    run(
        home,
        &format!("profile create dev --replace -b {}", prod.address),
        0,
    )
    .await;
    run(home, "topic create replaced", 0).await;

    assert_eq!(created(&dev), ["current", "option"]);
    assert_eq!(created(&prod), ["named", "variable", "replaced"]);
    run(home, "profile delete dev", 0).await;
    let listed = json(&run(home, "profile list --json", 0).await);
    assert_eq!(listed[0]["profile"], "prod");
    assert_eq!(listed[0]["current"], false);
}

#[tokio::test]
async fn credentials_are_private_and_go_only_to_the_profiles_brokers() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path();
    let own = FakeBroker::serving(TOPICS).await;
    let other = FakeBroker::serving(TOPICS).await;
    let settings = "\u{feff}security.protocol=SASL_PLAINTEXT\r\nsasl.mechanism=PLAIN\r\nssl.truststore.location=ca.pem\r\nsasl.jaas.config=\
        org.apache.kafka.common.security.plain.PlainLoginModule required username=\"ann\" password=\"hunter2\";\r\n";
    std::fs::write(home.join("client"), settings).unwrap();
    run(
        home,
        &format!("profile create own -F client -b {}", own.address),
        0,
    )
    .await;
    run(home, "profile use own", 0).await;

    // Both brokers reject this password, so a command succeeds only if it does not authenticate.
    assert!(err(&run(home, "topic list", 1).await).contains("authentication"));
    run(home, "topic list --profile own -F /dev/null", 0).await;
    for choice in [
        "-b ",
        "--profile own -b ",
        "MILLRACE_PROFILE=own -b ",
        "MILLRACE_BOOTSTRAP=",
        "MILLRACE_CLIENT_BOOTSTRAP_SERVERS=",
    ] {
        run(home, &format!("{choice}{} topic list", other.address), 0).await;
    }
    assert!(!out(&run(home, "profile list", 0).await).contains("hunter2"));
    let file = home.join(".config/millrace/profiles/own.properties");
    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(&file), mode(file.parent().unwrap())], [0o600, 0o700]);
    assert!(std::fs::read_to_string(&file).unwrap().contains("location=/"));
}
