//! Apache Kafka's control plane tools, driven by the commands and expected output in `tools.txt` and
//! `controller_tools.txt`. Both systems must match them.
//!
//! `$ TOOL ARGUMENTS` is followed by the exit code and the output. A line that starts with `kafka: ` or `millrace: ` is
//! printed by that system only. `! WHAT` is an action on the cluster. With `MILLRACE_TRANSCRIPTS=write` the file is
//! rewritten instead of compared.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, bail, ensure};
use harness::cluster::{AUTHORIZER, Cluster, ClusterBuilder, broker, controller};
use harness::tools::kafka;
use harness::{binaries, clients, queries, wait};
use metadata::feature::{MILLRACE_VERSION, supported_range};

use crate::report::Report;

const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

/// Returns the option that tells a tool where to connect, and its value.
type Bootstrap = fn(&Cluster) -> Result<[String; 2]>;

pub fn checks(report: &mut Report) {
    report.check("tools, BC-158", || {
        table("tools.txt", &[], |cluster| {
            Ok(["--bootstrap-server".to_owned(), cluster.address(broker(1))?])
        })
    });
    report.check("controller tools", || {
        let acls = [
            ("authorizer.class.name", AUTHORIZER),
            ("super.users", "User:ANONYMOUS"),
        ];
        table("controller_tools.txt", &acls, |cluster| {
            Ok([
                "--bootstrap-controller".to_owned(),
                cluster.address(controller(1))?,
            ])
        })
    });
}

fn table(name: &str, settings: &[(&str, &str)], bootstrap: Bootstrap) -> Result<String> {
    let file = binaries::workspace().join("tests/process/admin_tools").join(name);
    let expected = std::fs::read_to_string(&file)?;
    let script: Vec<&str> = expected
        .lines()
        .filter(|line| line.starts_with(['$', '!', '#']))
        .collect();
    let nodes = || {
        settings
            .iter()
            .fold(Cluster::builder(), |builder, (key, value)| {
                builder.set(key, value)
            })
            .brokers(3)
            .set("auto.leader.rebalance.enable", false)
    };
    let (ours, theirs) = std::thread::scope(|scope| {
        let ours = scope.spawn(|| run_script(nodes(), &script, bootstrap));
        let theirs = run_script(nodes().apache_kafka(), &script, bootstrap);
        anyhow::Ok((ours.join().ok().context("it panicked")??, theirs?))
    })?;
    let mut lines = Vec::new();
    for ((line, ours_output), theirs_output) in script.iter().zip(&ours).zip(&theirs) {
        lines.push((*line).to_owned());
        let mark = |line: &String, others: &[String], who: &str| {
            if others.contains(line) {
                format!("  {line}")
            } else {
                format!("  {who}: {line}")
            }
        };
        lines.extend(theirs_output.iter().map(|line| mark(line, ours_output, "kafka")));
        lines.extend(
            ours_output
                .iter()
                .filter(|line| !theirs_output.contains(line))
                .map(|line| mark(line, theirs_output, "millrace")),
        );
    }
    let output = lines.join("\n") + "\n";
    if std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|mode| mode == "write") {
        std::fs::write(file, &output)?;
        bail!("it was written: read it");
    }
    let first = expected
        .lines()
        .zip(output.lines())
        .find(|(expected, output)| expected != output);
    ensure!(output == expected, "{first:#?} in\n{output}");
    let commands = script.iter().filter(|line| line.starts_with('$')).count();
    let differ = ours
        .iter()
        .zip(&theirs)
        .filter(|(ours_output, theirs_output)| ours_output != theirs_output)
        .count();
    Ok(format!(
        "{commands} commands print what the table says; in {differ} it lists a difference"
    ))
}

/// Returns the output of each line of the script.
fn run_script(builder: ClusterBuilder, script: &[&str], bootstrap: Bootstrap) -> Result<Vec<Vec<String>>> {
    let mut cluster = builder.start()?;
    let one = |line: &&str| match line.split(' ').collect::<Vec<_>>().as_slice() {
        ["$", tool, arguments @ ..] => tool_output(&bootstrap(&cluster)?, tool, arguments),
        ["!", what @ ..] => act(&mut cluster, what).map(|()| Vec::new()),
        _ => Ok(Vec::new()),
    };
    script.iter().map(one).collect()
}

fn act(cluster: &mut Cluster, what: &[&str]) -> Result<()> {
    match what {
        ["create", topic] => {
            clients::millrace(&cluster.bootstrap(), &format!("topic create {topic}")).map(drop)
        }
        ["stop", id] => cluster.terminate(broker(id.parse()?)).map(drop),
        ["start", id] => {
            cluster.start(broker(id.parse()?))?;
            cluster.wait_until_serving()
        }
        ["until", topic, "is", "in", "sync"] => {
            queries::wait_for_full_isr(&cluster.bootstrap(), topic, TIMEOUT)
        }
        ["until", topic, "is", "led", "by", id] => {
            wait::until_equal("the leader", TIMEOUT, id.parse()?, || {
                Ok(queries::partitions(&cluster.address(broker(1))?, topic)?
                    .remove(0)
                    .leader)
            })
        }
        _ => bail!("nobody knows how to {what:?}"),
    }
}

fn tool_output(bootstrap: &[String], tool: &str, arguments: &[&str]) -> Result<Vec<String>> {
    let mut command = kafka::tool(tool)?;
    // `kafka-cluster` takes its options after the verb.
    let (verb, rest) = arguments.split_at(usize::from(tool == "kafka-cluster"));
    let output = command.args(verb).args(bootstrap).args(rest).output()?;
    let port = bootstrap[1]
        .rsplit(':')
        .next()
        .context("the address has no port")?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    let text = text
        .replace(&format!(":{port}"), ":PORT")
        .replace(&format!(" {port} "), " PORT ");
    // Ignore the tool's stack traces and log lines.
    let lines = text.lines().filter(|line| {
        !line.trim().is_empty()
            && !line.starts_with(['['])
            && !line.starts_with("\tat ")
            && !line.starts_with("\t...")
    });
    let mut lines: Vec<String> = std::iter::once(output.status.to_string())
        .chain(lines.map(normalize))
        .collect();
    lines.sort_by_key(|line| line.ends_with(" Observer").then(|| line.clone()));
    Ok(lines)
}

/// Removes IDs, offsets and error wording, which differ between the systems.
fn normalize(line: &str) -> String {
    let behind_its_name = line
        .find("errors.")
        .and_then(|at| Some(at + line[at..].find(':')?));
    let end = behind_its_name.or_else(|| line.find("Exception:").map(|at| at + "Exception".len()));
    let end = end
        .or_else(|| line.find(". The update failed"))
        .or_else(|| line.find(". no level was"))
        .or_else(|| line.find(" with args"));
    let mut words: Vec<&str> = line[..end.unwrap_or(line.len())].split_whitespace().collect();
    for at in 1..words.len() {
        if [
            "Epoch:",
            "TopicId:",
            "ID:",
            "ClusterId:",
            "LeaderEpoch:",
            "HighWatermark:",
            "\"directoryId\":",
        ]
        .contains(&words[at - 1])
        {
            words[at] = "*";
        }
    }
    if words.starts_with(&["Feature:", MILLRACE_VERSION]) {
        name_latest_level(&mut words);
    }
    // A row of `kafka-metadata-quorum describe --replication`: only the node and its status are predictable.
    if let [_, measured @ .., "Leader" | "Follower" | "Observer"] = &mut words[..] {
        measured.fill("*");
    }
    // Kafka lists the observers in hash order, each with a random directory ID.
    if words.first() == Some(&"CurrentObservers:") {
        let ids = words.windows(2).filter(|pair| pair[0].ends_with("\"id\":"));
        let mut ids: Vec<&str> = ids
            .map(|pair| pair[1].trim_end_matches([',', '}', ']']))
            .collect();
        ids.sort_unstable();
        return format!("CurrentObservers: {}", ids.join(" "));
    }
    words.join(" ")
}

/// Keeps the tables right when `millrace.version` gets a new level.
fn name_latest_level(words: &mut [&str]) {
    let supported = supported_range(MILLRACE_VERSION).expect("the feature is supported");
    let latest = supported.max.to_string();
    for word in words {
        if *word == latest {
            *word = "LATEST";
        }
    }
}
