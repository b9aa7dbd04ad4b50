//! Runs `millrace explain` in a sequence of situations. The output, with times and offsets masked, must match
//! `explained.txt`. With `MILLRACE_TRANSCRIPTS=write` that file is written instead of compared.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::cli::Cli;
use harness::cluster::{Cluster, broker, controller};
use harness::raw::{Connection, NewTopic};
use harness::{TIMEOUT, binaries, queries, wait};
use wire::messages::AlterPartitionReassignmentsRequest;
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};

use crate::replication::fixture::write;

struct Transcript {
    cluster: Cluster,
    cli: Cli,
    text: String,
    /// `None` while the file is being written.
    expected: Option<String>,
}

/// Runs all situations and returns the transcript.
pub fn situations() -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("auto.leader.rebalance.enable", false);
    let builder = builder
        .set("min.insync.replicas", 2)
        .set("initial.feature.levels", "millrace.version=1");
    let cluster = builder.start()?;
    let cli = Cli::for_cluster(&cluster)?;
    let file = binaries::workspace().join("tests/process/cli/explained.txt");
    let is_writing = std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|mode| mode == "write");
    let mut transcript = Transcript {
        cluster,
        cli,
        text: String::new(),
        expected: if is_writing {
            None
        } else {
            Some(std::fs::read_to_string(&file)?)
        },
    };
    transcript.healthy()?;
    transcript.brokers_leave()?;
    transcript.brokers_return()?;
    if is_writing {
        std::fs::write(&file, &transcript.text)?;
    }
    ensure!(
        transcript.text == std::fs::read_to_string(file)?,
        "the file has more situations"
    );
    Ok(format!(
        "{} situations\n{}",
        transcript.text.matches("\n$ ").count(),
        transcript.text
    ))
}

impl Transcript {
    /// Waits until the explanation of `subject` contains `part`, and appends it to the transcript. Findings come and go one
    /// by one while a change spreads, so it also waits for the expected ones.
    fn explain(&mut self, cause: &str, subject: &str, part: &str) -> Result<()> {
        let line = format!("explain {subject}");
        let section = wait::until(cause, TIMEOUT, || {
            let output = self.cli.wait_for_output(line.trim(), part)?;
            let lines: Vec<String> = output.lines().map(normalize).collect();
            let section = format!("# {cause}\n$ millrace {}\n{}\n\n", line.trim(), lines.join("\n"));
            if let Some(expected) = &self.expected {
                let rest = expected.strip_prefix(&format!("{}{section}", self.text));
                ensure!(
                    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('#')),
                    "{section}"
                );
            }
            Ok(section)
        })?;
        self.text += &section;
        Ok(())
    }

    fn healthy(&mut self) -> Result<()> {
        let bootstrap = self.cluster.bootstrap();
        for (name, replicas) in [
            ("orders", &[1, 2, 3][..]),
            ("__consumer_offsets", &[1, 2, 3]),
            ("scratch", &[1]),
        ] {
            queries::create_topic(&bootstrap, NewTopic::new(name, 1, 1).assigned(&[(0, replicas)]))?;
        }
        write(&self.cluster, "orders", -1, 10)?;
        self.explain("Nothing is wrong.", "topic orders", "all in sync")?;
        wait::until_equal("a commit", TIMEOUT, vec![0], || {
            Connection::open(&self.cluster.address(broker(1))?)?.commit("billing", "orders", &[(0, 3)])
        })?;
        self.explain(
            "A group has committed, and its consumers are gone.",
            "group billing",
            "no members",
        )?;
        self.explain(
            "A level is not finalised.",
            "feature millrace.version",
            "no node blocks the upgrade",
        )?;
        self.explain(
            "A level has no way back.",
            "feature metadata.version",
            "a downgrade below",
        )?;
        self.cli.run("config set broker:2 cordoned.log.dirs=*")?;
        self.explain("A broker was cordoned.", "broker 2", "no new replicas")?;
        self.cli
            .run("config set broker:2 --delete cordoned.log.dirs")
            .map(drop)
    }

    fn brokers_leave(&mut self) -> Result<()> {
        self.cluster.terminate(broker(3))?;
        self.explain("Broker 3 was shut down.", "broker 3", "is fenced")?;
        self.explain("It had a replica.", "partition orders-0", "under-replicated")?;
        let partitions = vec![ReassignablePartition {
            partition_index: 0,
            replicas: Some(vec![3]),
        }];
        let topics = vec![ReassignableTopic {
            name: "scratch".to_owned(),
            partitions,
        }];
        let request = AlterPartitionReassignmentsRequest {
            topics,
            ..Default::default()
        };
        Connection::open(&self.cluster.address(broker(1))?)?.call(1, &request)?;
        self.explain(
            "A partition is moved to it all the same.",
            "partition scratch-0",
            "being reassigned",
        )?;
        self.cli.run("topic delete scratch")?;
        self.explain("Somebody deleted a topic.", "topic scratch", "was deleted")?;

        write(&self.cluster, "orders", -1, 5)?;
        self.cluster.pause(broker(2))?;
        self.explain("Broker 2 hangs.", "broker 2", "is fenced")?;
        self.cluster.kill(broker(2))?;
        self.explain(
            "Too few replicas are left.",
            "partition orders-0",
            "rejects writes",
        )?;
        self.explain(
            "So it is with the offsets of groups.",
            "group billing",
            "cannot commit offsets",
        )?;
        self.cluster.kill(broker(1))?;
        self.explain("The last broker was killed.", "", "without a leader")
    }

    fn brokers_return(&mut self) -> Result<()> {
        self.cluster.start(broker(3))?;
        self.cluster.wait_until_serving()?;
        self.explain(
            "Only the broker that left first is back.",
            "partition orders-0",
            "has no leader",
        )?;
        self.explain("It cannot coordinate either.", "group billing", "no coordinator")?;
        self.cli.run("partition recover orders-0 --execute")?;
        self.cluster.start(broker(1))?;
        self.cluster.start(broker(2))?;
        self.explain(
            "It was made the leader, and the others returned.",
            "partition orders-0",
            "is healthy",
        )?;
        self.cluster.kill_all(&[controller(1), controller(2)])?;
        self.explain(
            "Two of three controllers were killed.",
            "topic orders",
            "so this broker is probably fenced",
        )
    }
}

/// Masks what varies between runs: addresses, times, offsets, durations, the ISR order, and whether a leader could still report
/// what it had committed.
fn normalize(line: &str) -> String {
    let verdicts = [
        "it is unknown whether committed records are lost",
        "at least 5 committed records are lost",
    ];
    let line = verdicts
        .iter()
        .fold(line.to_owned(), |line, verdict| line.replace(verdict, "…"));
    let words: Vec<&str> = line.split(' ').collect();
    let masked = words.iter().enumerate().map(|(at, word)| {
        let before = at.checked_sub(1).map_or("", |at| words[at]);
        let unit = words
            .get(at + 1)
            .map(|next| next.trim_end_matches([',', ';', ':']));
        let rest = word.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
        if word.starts_with("127.0.0.1:") {
            format!("ADDRESSES{}", if word.ends_with('`') { "`" } else { "" })
        } else if before == "since" && word.starts_with("20") {
            "TIME]".to_owned()
        } else if word.starts_with("[20") {
            "[TIME,".to_owned()
        } else if rest != *word
            && (["offset", "--from"].contains(&before) || matches!(unit, Some("ms" | "s")))
        {
            format!("N{rest}")
        } else if before == "ISR" && unit == Some("of") {
            let mut ids: Vec<&str> = word.split(',').collect();
            ids.sort_unstable();
            ids.join(",")
        } else {
            (*word).to_owned()
        }
    });
    masked.collect::<Vec<_>>().join(" ")
}

#[test]
fn explain_output_matches_the_transcript() {
    situations().unwrap();
}
