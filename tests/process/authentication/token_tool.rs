//! `kafka-delegation-tokens` prints the same against Millrace as against Apache Kafka.
#![cfg(feature = "nightly")]

use anyhow::{Context as _, Result, ensure};
use harness::apache_kafka::combined_output;
use harness::cluster::Cluster;
use harness::tools::kafka;

use super::fixture::{PASSWORD, addresses, builder, properties, token_properties};

/// The user and the arguments. `HMAC` and the user `token` stand for the latest token, and `acls` runs `kafka-acls`.
const STEPS: [(&str, &str); 21] = [
    ("ann", "--describe"),
    (
        "ann",
        "--create --max-life-time-period -1 --renewer-principal User:bob",
    ),
    ("bob", "--describe --owner-principal User:ann"),
    ("ann", "--describe --owner-principal User:eve"),
    ("eve", "--describe"),
    ("bob", "--renew --renew-time-period 7200000 --hmac HMAC"),
    ("eve", "--renew --renew-time-period -1 --hmac HMAC"),
    ("eve", "--expire --expiry-time-period -1 --hmac HMAC"),
    ("token", "--create --max-life-time-period -1"),
    (
        "ann",
        "--create --max-life-time-period -1 --renewer-principal Group:all",
    ),
    (
        "eve",
        "--create --max-life-time-period -1 --owner-principal User:ann",
    ),
    (
        "acls",
        "--add --allow-principal User:eve --operation CreateTokens --operation DescribeTokens --user-principal User:ann",
    ),
    ("eve", "--describe"),
    ("ann", "--expire --expiry-time-period -1 --hmac HMAC"),
    ("ann", "--renew --renew-time-period -1 --hmac HMAC"),
    ("token", "--describe"),
    (
        "eve",
        "--create --max-life-time-period 10800000 --owner-principal User:ann",
    ),
    ("eve", "--renew --renew-time-period -1 --hmac HMAC"),
    ("ann", "--expire --expiry-time-period 1 --hmac HMAC"),
    ("ann", "--renew --renew-time-period -1 --hmac HMAC"),
    ("ann", "--describe"),
];

pub fn compare_tool() -> Result<String> {
    let ours = transcript(&builder(1).start()?)?;
    let theirs = transcript(&builder(1).apache_kafka().start()?)?;
    let mut differences = String::new();
    for ((step, ours), theirs) in STEPS.iter().zip(ours).zip(theirs) {
        if ours != theirs {
            differences += &format!("{step:?}\n  Apache Kafka: {theirs}\n  here: {ours}\n");
        }
    }
    ensure!(differences.is_empty(), "{differences}");
    Ok(format!(
        "{} commands print the same, apart from IDs, HMACs and the time of the run",
        STEPS.len()
    ))
}

fn transcript(cluster: &Cluster) -> Result<Vec<String>> {
    let file = cluster.dir().join("client.properties");
    let [mut id, mut hmac] = ["ID", "HMAC"].map(str::to_owned);
    let mut outputs = Vec::new();
    for (user, arguments) in STEPS {
        let mut command = kafka::tool(if user == "acls" {
            "kafka-acls"
        } else {
            "kafka-delegation-tokens"
        })?;
        let (bootstrap, settings) = match user {
            "acls" => (cluster.bootstrap(), String::new()),
            "token" => (addresses(cluster).remove(0), token_properties(&id, &hmac)),
            _ => (addresses(cluster).remove(0), properties(user, PASSWORD)),
        };
        std::fs::write(&file, settings)?;
        command
            .env("TZ", "UTC")
            .args(["--bootstrap-server", &bootstrap, "--command-config"])
            .arg(&file);
        let output = command
            .args(arguments.replace("HMAC", &hmac).split(' '))
            .output()?;
        let text = combined_output(&output);
        if arguments.starts_with("--create") && output.status.success() {
            let row = text
                .lines()
                .find(|line| line.contains("== "))
                .context("no token in the output")?;
            let mut columns = row.split_whitespace().map(str::to_owned);
            id = columns.next().unwrap_or_default();
            hmac = columns.next().unwrap_or_default();
        }
        let text = text.replace(&id, "ID").replace(&hmac, "HMAC");
        // These are stack traces and the client's log.
        let lines = text.lines().filter(|line| !line.starts_with(['\t', '[']));
        let lines = lines.map(|line| Vec::from_iter(line.split(' ').map(relative_time)).join(" "));
        outputs.push(format!("{}\n{}", output.status, Vec::from_iter(lines).join("\n")));
    }
    ensure!(id != "ID", "no token was created: {outputs:?}");
    Ok(outputs)
}

/// Replaces a time with its distance from now, to the nearest hour.
fn relative_time(word: &str) -> String {
    let Ok(time) = chrono::NaiveDateTime::parse_from_str(word, "%FT%R") else {
        return word.to_owned();
    };
    let now = std::time::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs()
        .cast_signed();
    format!(
        "now+{}h",
        (time.and_utc().timestamp() - now + 1800).div_euclid(3600)
    )
}
