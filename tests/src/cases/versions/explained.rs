//! `millrace explain` in situations that are brought about one after the other. What it says is `explained.txt`, but for times and
//! offsets; with `MILLRACE_TRANSCRIPTS=write` that file is written instead of compared.

use std::fmt::Write as _;

use anyhow::{Result, ensure};
use wire::messages::AlterPartitionReassignmentsRequest;
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};

use super::{Operator, WITHIN, write};
use crate::cluster::{Cluster, broker, controller};
use crate::raw::Connection;
use crate::raw::requests::NewTopic;
use crate::{ask, binaries, wait};

struct Story {
    cluster: Cluster,
    operator: Operator,
    told: String,
}

/// Plays all of them, and gives the transcript.
pub fn situations() -> Result<String> {
    let builder = Cluster::builder()
        .controllers(3)
        .brokers(3)
        .set("auto.leader.rebalance.enable", false);
    let builder = builder
        .set("min.insync.replicas", 2)
        .set("initial.feature.levels", "millrace.version=1");
    let cluster = builder.start()?;
    let operator = Operator::of(&cluster)?;
    let mut story = Story {
        cluster,
        operator,
        told: String::new(),
    };
    story.in_peace()?;
    story.brokers_leave()?;
    story.brokers_return()?;
    let file = binaries::workspace().join("tests/src/cases/versions/explained.txt");
    if std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|it| it == "write") {
        std::fs::write(&file, &story.told)?;
    }
    let expected = std::fs::read_to_string(file)?;
    let first = expected
        .lines()
        .zip(story.told.lines())
        .find(|(expected, told)| expected != told);
    ensure!(story.told == expected, "{first:#?} in\n{}", story.told);
    Ok(format!(
        "{} situations\n{}",
        story.told.matches("\n$ ").count(),
        story.told
    ))
}

impl Story {
    /// Notes what is said of `subject` once `part` is in it.
    fn ask(&mut self, cause: &str, subject: &str, part: &str) -> Result<()> {
        let line = format!("explain {subject}");
        let said = self.operator.awaits(line.trim(), part)?;
        let lines: Vec<String> = said.lines().map(without_chance).collect();
        Ok(writeln!(
            self.told,
            "# {cause}\n$ millrace {}\n{}\n",
            line.trim(),
            lines.join("\n")
        )?)
    }

    fn in_peace(&mut self) -> Result<()> {
        let bootstrap = self.cluster.bootstrap();
        for (name, replicas) in [
            ("orders", &[1, 2, 3][..]),
            ("__consumer_offsets", &[1, 2, 3]),
            ("scratch", &[1]),
        ] {
            ask::create(&bootstrap, NewTopic::new(name, 1, 1).on(&[(0, replicas)]))?;
        }
        write(&self.cluster, "orders", -1, 10)?;
        self.ask("Nothing is wrong.", "topic orders", "all in sync")?;
        wait::until_equal("a commit", WITHIN, vec![0], || {
            Connection::open(&self.cluster.address(broker(1))?)?.commit("billing", "orders", &[(0, 3)])
        })?;
        self.ask(
            "A group has committed, and its consumers are gone.",
            "group billing",
            "no members",
        )?;
        self.ask(
            "A level is not finalised.",
            "feature millrace.version",
            "nobody is against it",
        )?;
        self.ask(
            "A level has no way back.",
            "feature metadata.version",
            "cannot go below",
        )?;
        self.operator.runs("config set broker:2 cordoned.log.dirs=*")?;
        self.ask("A broker was cordoned.", "broker 2", "no new replicas")?;
        self.operator
            .runs("config set broker:2 --delete cordoned.log.dirs")
            .map(drop)
    }

    fn brokers_leave(&mut self) -> Result<()> {
        self.cluster.term(broker(3))?;
        self.ask("Broker 3 was shut down.", "broker 3", "is fenced")?;
        self.ask("It had a replica.", "partition orders-0", "under-replicated")?;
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
        self.ask(
            "A partition is moved to it all the same.",
            "partition scratch-0",
            "being reassigned",
        )?;
        self.operator.runs("topic delete scratch")?;
        self.ask("Somebody deleted a topic.", "topic scratch", "was deleted")?;

        write(&self.cluster, "orders", -1, 5)?;
        self.cluster.stop(broker(2))?;
        self.ask("Broker 2 hangs.", "broker 2", "is fenced")?;
        self.cluster.kill(broker(2))?;
        self.ask(
            "Too few replicas are left.",
            "partition orders-0",
            "refuses writes",
        )?;
        self.ask(
            "So it is with the offsets of groups.",
            "group billing",
            "can neither commit",
        )?;
        self.cluster.kill(broker(1))?;
        self.ask("The last broker was killed.", "", "without a leader")
    }

    fn brokers_return(&mut self) -> Result<()> {
        self.cluster.start(broker(3))?;
        self.cluster.wait_until_serving()?;
        self.ask(
            "Only the broker that left first is back.",
            "partition orders-0",
            "has no leader",
        )?;
        self.ask("It cannot coordinate either.", "group billing", "no coordinator")?;
        self.operator.runs("partition recover orders-0 --execute")?;
        self.cluster.start(broker(1))?;
        self.cluster.start(broker(2))?;
        self.ask(
            "It was made the leader, and the others returned.",
            "partition orders-0",
            "is well",
        )?;
        self.cluster.kill_all(&[controller(1), controller(2)])?;
        self.ask(
            "Two of three controllers were killed.",
            "topic orders",
            "no controller is active",
        )
    }
}

/// Times, offsets and durations differ from run to run, and so do the order in which replicas caught up and whether a leader could
/// still say what it had committed.
fn without_chance(line: &str) -> String {
    let verdicts = [
        "whether committed records are given up is not known",
        "at least 5 committed records are given up",
    ];
    let line = verdicts
        .iter()
        .fold(line.to_owned(), |line, it| line.replace(it, "…"));
    let words: Vec<&str> = line.split(' ').collect();
    let masked = words.iter().enumerate().map(|(at, word)| {
        let before = at.checked_sub(1).map_or("", |at| words[at]);
        let unit = words.get(at + 1).map(|it| it.trim_end_matches([',', ';', ':']));
        let rest = word.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
        if word.starts_with("[20") {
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
