//! Transcript tests. Each file has a script of events and the controller's expected output.
//!
//! The script is above the line `----`, and the expected output is below it. With `MILLRACE_TRANSCRIPTS=write` in the
//! environment, the output is rewritten instead of compared; review it before you commit it.

mod configs;
mod elections;
mod features;
mod losses;
mod security;
mod witnesses;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use controller_core::command::{
    AlterPartition, AlterPartitionEntry, AlterPartitionReassignments, AssignDirectories, Command,
    CreatePartitions, CreateTopics, DeleteTopics, IsrMember, NewPartitions, NewTopic, Reassignment,
    ReplicaAssignment, Reply, TopicRef,
};
use controller_core::driver::event::Effect;
use controller_core::liveness::StreamEnd;
use controller_core::refusal::Refusal;
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, PartitionEpoch, PartitionId, PartitionIndex, Uuid,
};
use metadata::image::Partition;
use metadata::record::{LeaderChange, LeaderRecovery, PartitionChanged, Record};

use crate::fixture::{CommitMode, Fixture, settings};

#[test]
fn transcripts_match_their_expected_output() {
    let write = std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|value| value == "write");
    let files = transcripts();
    assert!(files.len() >= 30, "the transcripts were not found");
    let mut wrong = String::new();
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let (script, expected) = text.split_once("----\n").unwrap_or((&text, ""));
        let actual = run(script);
        if write {
            std::fs::write(&file, format!("{}----\n{actual}", script_with_end(script))).unwrap();
        } else if actual != expected {
            writeln!(wrong, "{}: came out as\n{actual}", file.display()).unwrap();
        }
    }
    assert!(wrong.is_empty(), "\n{wrong}");
}

/// Returns the transcripts of every subject: `src/<subject>/transcripts/*.txt`.
fn transcripts() -> Vec<PathBuf> {
    let inside = |folder: &Path| -> Vec<PathBuf> {
        let entries = std::fs::read_dir(folder).unwrap();
        entries.map(|entry| entry.unwrap().path()).collect()
    };
    let subjects = inside(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    let folders = subjects.iter().map(|subject| subject.join("transcripts"));
    let mut files: Vec<PathBuf> = folders
        .filter(|folder| folder.is_dir())
        .flat_map(|folder| inside(&folder))
        .collect();
    files.sort();
    files
}

fn script_with_end(script: &str) -> String {
    if script.ends_with('\n') {
        script.to_owned()
    } else {
        format!("{script}\n")
    }
}

fn run(script: &str) -> String {
    let mut keys: Vec<(&str, &str)> = Vec::new();
    let mut runner: Option<ScriptRunner> = None;
    for line in script.lines().map(str::trim) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if let Some(pair) = line.strip_prefix("file ") {
            keys.push(pair.split_once('=').expect("key=value"));
            continue;
        }
        runner
            .get_or_insert_with(|| ScriptRunner::new(&keys))
            .run_line(line);
    }
    runner.expect("a script with at least one line").out
}

/// A parsed script line: the verb, plain words, and `key=value` pairs.
struct Line<'a> {
    verb: &'a str,
    words: Vec<&'a str>,
    pairs: BTreeMap<&'a str, &'a str>,
}

impl<'a> Line<'a> {
    fn parse(text: &'a str) -> Self {
        let mut parts = text.split_whitespace();
        let verb = parts.next().expect("a verb");
        let (pairs, words): (Vec<&str>, Vec<&str>) = parts.partition(|part| part.contains('='));
        let pairs = pairs
            .into_iter()
            .map(|pair| pair.split_once('=').expect("key=value"));
        Self {
            verb,
            words,
            pairs: pairs.collect(),
        }
    }

    fn has_word(&self, word: &str) -> bool {
        self.words.contains(&word)
    }

    fn broker(&self) -> BrokerId {
        BrokerId(self.words[0].parse().expect("a broker id"))
    }
}

struct ScriptRunner {
    fixture: Fixture,
    out: String,
}

impl ScriptRunner {
    fn new(keys: &[(&str, &str)]) -> Self {
        let mut fixture = Fixture::new(settings(keys));
        fixture.take_committed();
        fixture.take_other_effects();
        Self {
            fixture,
            out: String::new(),
        }
    }

    fn run_line(&mut self, text: &str) {
        let line = Line::parse(text);
        let result = self.execute(&line);
        let is_quiet = matches!(
            line.verb,
            "brokers" | "topic" | "quorum" | "beats" | "lease" | "log"
        );
        let records = self.fixture.take_committed();
        let effects = self.fixture.take_other_effects();
        let lines: Vec<String> = effects
            .iter()
            .map(format_effect)
            .chain(
                records
                    .iter()
                    .filter(|record| **record != Record::NoOp)
                    .map(|record| self.record(record)),
            )
            .chain(result)
            .collect();
        let is_waiting = lines.iter().any(|line| line == "no answer yet");
        if is_quiet && !is_waiting && !lines.iter().any(|line| line.starts_with("refused")) {
            self.fixture.replies.clear();
            return;
        }
        writeln!(self.out, "{text}").unwrap();
        for line in lines {
            writeln!(self.out, "    {line}").unwrap();
        }
    }

    fn execute(&mut self, line: &Line<'_>) -> Option<String> {
        match line.verb {
            "brokers" => {
                let ids: Vec<i32> = line.words.iter().map(|id| id.parse().unwrap()).collect();
                self.fixture.start(&ids);
                None
            }
            "topic" => self.create(line),
            "delete" => self.delete(line),
            "register" => self.register(line),
            "heartbeat" => self.heartbeat(line),
            "alter" => self.alter(line),
            "producer-ids" => {
                let broker = line.broker();
                let epoch = self.fixture.brokers[&broker].epoch;
                self.call(Command::AllocateProducerIds { broker, epoch })
            }
            "moved" => self.assign_directory(line),
            "grow" => self.create_partitions(line),
            "configure" => self.configure(line),
            "reassign" => self.reassign(line),
            "unregister" => self.call(Command::UnregisterBroker(line.broker())),
            "elect" => self.elect(line),
            "preview" => self.preview(line),
            "log" => self.log(line),
            "reports" => self.reports(line),
            "sees" => self.set_observation(line),
            "finalise" => self.update_features(line),
            "acknowledge" => self.acknowledge_losses(line),
            "losses" => Some(self.show_losses()),
            "lost" => self.report_loss(line),
            "synced" => self.report_syncs(line),
            "elect-preferred" => self.call(Command::ElectPreferredLeaders),
            "silence" => {
                self.fixture
                    .brokers
                    .get_mut(&line.broker())
                    .unwrap()
                    .sends_heartbeats = false;
                None
            }
            "close" => {
                let end = if line.has_word("goodbye") {
                    StreamEnd::Goodbye
                } else {
                    StreamEnd::Broken
                };
                self.fixture.close(line.broker(), end);
                None
            }
            "wait" => {
                let ms: u64 = line.words[0].trim_end_matches("ms").parse().unwrap();
                self.fixture.advance(Duration::from_millis(ms));
                self.take_election_replies()
            }
            "stall" => {
                let ms: u64 = line.words[0].trim_end_matches("ms").parse().unwrap();
                self.fixture.stall(Duration::from_millis(ms));
                None
            }
            "show" => Some(self.show(line.words[0])),
            "where" => Some(self.show_directories(&line.words)),
            "broker" => Some(self.broker(line.broker())),
            _ => match security::command(line) {
                Some(command) => self.call(command),
                None => self.inject_fault(line),
            },
        }
    }

    /// Runs a verb that affects the controller itself.
    fn inject_fault(&mut self, line: &Line<'_>) -> Option<String> {
        match line.verb {
            "quorum" => {
                self.fixture.commit_mode = if line.has_word("slow") {
                    CommitMode::Manual
                } else {
                    CommitMode::Immediate
                };
                None
            }
            "lease" => {
                self.fixture.lease = line.has_word("on");
                None
            }
            "commit" => {
                self.fixture.commit();
                self.take_replies()
            }
            "refuse" => {
                self.fixture.reject_proposal();
                self.take_replies()
            }
            "lead" => {
                self.fixture.become_leader();
                self.take_replies()
            }
            "lose" => {
                self.fixture.lose_leadership();
                self.take_replies()
            }
            other => panic!("no such verb: {other}"),
        }
    }

    /// Sends a command and returns its reply, or a note that the reply is pending.
    fn call(&mut self, command: Command) -> Option<String> {
        let id = self.fixture.send(command);
        match self.fixture.replies.remove(&id) {
            Some(result) => format_reply(&result),
            None => Some("no answer yet".to_owned()),
        }
    }

    /// Returns the replies that arrived since the last call.
    fn take_replies(&mut self) -> Option<String> {
        let replies = std::mem::take(&mut self.fixture.replies);
        let lines: Vec<String> = replies.values().filter_map(format_reply).collect();
        (!lines.is_empty()).then(|| lines.join("\n    "))
    }

    fn create(&mut self, line: &Line<'_>) -> Option<String> {
        let mut topic = NewTopic {
            name: line.words[0].to_owned(),
            ..NewTopic::default()
        };
        for (key, value) in &line.pairs {
            match *key {
                "replicas" => {
                    topic.assignments = value
                        .split('/')
                        .zip(0..)
                        .map(|(replicas, partition)| ReplicaAssignment {
                            partition,
                            replicas: ids(replicas),
                        })
                        .collect();
                }
                "partitions" => topic.partitions = Some(value.parse().unwrap()),
                "factor" => topic.replication_factor = Some(value.parse().unwrap()),
                key => topic.configs.push((key.to_owned(), Some((*value).to_owned()))),
            }
        }
        self.call(Command::CreateTopics(CreateTopics {
            topics: vec![topic],
            validate_only: false,
            timeout_ms: 1000,
            strict_quota: false,
            entropy: 1,
        }))
    }

    fn delete(&mut self, line: &Line<'_>) -> Option<String> {
        let topics = line.words.iter().map(|name| TopicRef::Name((*name).to_owned()));
        self.call(Command::DeleteTopics(DeleteTopics {
            topics: topics.collect(),
            timeout_ms: 1000,
            strict_quota: false,
        }))
    }

    fn create_partitions(&mut self, line: &Line<'_>) -> Option<String> {
        let manual = line.pairs.get("replicas");
        self.call(Command::CreatePartitions(CreatePartitions {
            topics: vec![NewPartitions {
                name: line.words[0].to_owned(),
                count: line.pairs["to"].parse().unwrap(),
                assignments: manual.map(|replicas| replicas.split('/').map(ids).collect()),
            }],
            validate_only: line.has_word("validate-only"),
            timeout_ms: 1000,
            strict_quota: false,
            entropy: 1,
        }))
    }

    /// Runs `reassign PARTITION [to=BROKERS]`. Without `to`, it cancels the reassignment.
    fn reassign(&mut self, line: &Line<'_>) -> Option<String> {
        let (topic, index) = line.words[0].rsplit_once('-').expect("topic-partition");
        self.call(Command::AlterPartitionReassignments(
            AlterPartitionReassignments {
                partitions: vec![Reassignment {
                    topic: topic.to_owned(),
                    partition: index.parse().unwrap(),
                    target: line.pairs.get("to").map(|to| ids(to)),
                }],
                keep_replication_factor: line.has_word("same-size"),
                timeout_ms: 1000,
            },
        ))
    }

    fn register(&mut self, line: &Line<'_>) -> Option<String> {
        let broker = line.broker();
        let mut command = self.fixture.registration(broker);
        let known = self.fixture.brokers.get(&broker).cloned();
        if line.has_word("cleanly") {
            command.previous_epoch = known.as_ref().map(|known| known.epoch);
        }
        if line.has_word("not-heard") {
            command.unserved_incarnations = known.iter().map(|known| known.incarnation).collect();
        }
        if line.has_word("again") {
            command.incarnation = known.as_ref().expect("it ran before").incarnation;
        }
        if line.has_word("elsewhere") {
            command.directories = vec![DirectoryId(self.fixture.fresh_id())];
        }
        for (key, value) in &line.pairs {
            match *key {
                "cluster" => command.cluster_id = Some((*value).to_owned()),
                "min-isr" => command.static_min_isr = value.parse().ok(),
                "rack" => command.rack = Some((*value).to_owned()),
                "directories" => command.directories = directories(value),
                "older-release" => command.features = features::older_release(value.parse().unwrap()),
                other => panic!("no such key: {other}"),
            }
        }
        match self.fixture.register(command) {
            Ok(_) => None,
            Err(refusal) => Some(format_refusal(&refusal)),
        }
    }

    fn heartbeat(&mut self, line: &Line<'_>) -> Option<String> {
        let mut heartbeat = self.fixture.heartbeat(line.broker());
        heartbeat.want_fence = line.has_word("wants-fence");
        heartbeat.want_shutdown = line.has_word("wants-shutdown");
        for (key, value) in &line.pairs {
            match *key {
                "applied" if *value == "nothing" => heartbeat.applied_end = None,
                "behind" => {
                    let end = heartbeat.applied_end.as_mut().unwrap();
                    end.0 -= value.parse::<i64>().unwrap();
                }
                "epoch" => heartbeat.epoch = BrokerEpoch(value.parse().unwrap()),
                "offline" => heartbeat.offline_directories = directories(value),
                "full" => heartbeat.full_directories = directories(value),
                "cordoned" => heartbeat.cordoned_directories = Some(directories(value)),
                other => panic!("no such key: {other}"),
            }
        }
        let id = self.fixture.queue_heartbeat(heartbeat);
        match self.fixture.replies.remove(&id) {
            Some(result) => format_reply(&result),
            None => Some("no answer yet".to_owned()),
        }
    }

    fn alter(&mut self, line: &Line<'_>) -> Option<String> {
        let id = self.partition_id(line.words[0]);
        let partition = self.fixture.image().partition(id).cloned();
        let by = line.pairs.get("by").map(|id| BrokerId(id.parse().unwrap()));
        let by = by
            .or(partition.as_ref().and_then(|partition| partition.leader))
            .expect("the request has a sender");
        let number =
            |key: &str, current: i32| line.pairs.get(key).map_or(current, |text| text.parse().unwrap());
        let current = partition.as_deref();
        let isr = line.pairs["in-sync"].split(',').map(|member| {
            let (id, stale) = match member.strip_suffix("@stale") {
                Some(id) => (id, true),
                None => (member, false),
            };
            let broker = BrokerId(id.parse().unwrap());
            let epoch = self.fixture.brokers.get(&broker).map(|broker| broker.epoch);
            IsrMember {
                broker,
                epoch: epoch.map(|epoch| if stale { BrokerEpoch(epoch.0 - 1) } else { epoch }),
            }
        });
        let request = AlterPartitionEntry {
            partition: id,
            leader_epoch: LeaderEpoch(number(
                "leader-epoch",
                current.map_or(0, |state| state.leader_epoch.0),
            )),
            partition_epoch: PartitionEpoch(number("epoch", current.map_or(0, |state| state.epoch.0))),
            isr: isr.collect(),
            recovery: if line.has_word("recovering") {
                LeaderRecovery::Recovering
            } else {
                LeaderRecovery::Recovered
            },
        };
        let held_epoch = self
            .fixture
            .brokers
            .get(&by)
            .map_or(BrokerEpoch(0), |broker| broker.epoch);
        let epoch = line
            .pairs
            .get("sender-epoch")
            .map(|text| BrokerEpoch(text.parse().unwrap()));
        self.call(Command::AlterPartition(AlterPartition {
            broker: by,
            epoch: epoch.unwrap_or(held_epoch),
            partitions: vec![request],
        }))
    }

    fn partition_id(&self, text: &str) -> PartitionId {
        let (name, index) = text.rsplit_once('-').expect("topic-partition");
        let topic = self.fixture.image().topic_by_name(name).map(|topic| topic.id);
        PartitionId {
            topic: topic.unwrap_or_default(),
            index: PartitionIndex(index.parse().unwrap()),
        }
    }

    fn named(&self, id: PartitionId) -> String {
        // A deleted topic is found only in an earlier image.
        let images = self.fixture.images.iter().rev();
        let topic = images
            .map(|image| image.topics.get(&id.topic))
            .find_map(|topic| topic.cloned());
        format!(
            "{}-{}",
            topic.map_or_else(|| "?".to_owned(), |topic| topic.name.clone()),
            id.index
        )
    }

    fn show(&self, text: &str) -> String {
        match self.fixture.image().partition(self.partition_id(text)) {
            Some(partition) => state(partition),
            None => "there is none".to_owned(),
        }
    }

    /// `moved BROKER PARTITION to=DIRECTORY [epoch=N]`
    fn assign_directory(&mut self, line: &Line<'_>) -> Option<String> {
        let broker = line.broker();
        let given = line
            .pairs
            .get("epoch")
            .map(|epoch| BrokerEpoch(epoch.parse().unwrap()));
        let directory = DirectoryId(Uuid(line.pairs["to"].parse().unwrap()));
        self.call(Command::AssignDirectories(AssignDirectories {
            broker,
            epoch: given.unwrap_or(self.fixture.brokers[&broker].epoch),
            replicas: [(self.partition_id(line.words[1]), directory)].into(),
        }))
    }

    /// The directories of partitions, in the order of their replicas.
    fn show_directories(&self, partitions: &[&str]) -> String {
        let lines = partitions.iter().map(|text| {
            let current = self.fixture.image().partition(self.partition_id(text));
            let names: Vec<String> = current.unwrap().directories.iter().map(directory).collect();
            format!("{text} ({})", names.join(","))
        });
        lines.collect::<Vec<_>>().join("\n    ")
    }

    fn broker(&self, id: BrokerId) -> String {
        match self.fixture.image().brokers.get(&id) {
            None => "not registered".to_owned(),
            Some(broker) => format!(
                "{}{}",
                if broker.fenced { "fenced" } else { "unfenced" },
                if broker.in_controlled_shutdown {
                    " in-controlled-shutdown"
                } else {
                    ""
                }
            ),
        }
    }

    fn record(&self, record: &Record) -> String {
        match record {
            Record::BrokerRegistered(it) => format!("BrokerRegistered {}", it.broker),
            Record::BrokerRegistrationChanged(it) => {
                let mut text = format!("BrokerRegistrationChanged {}", it.broker);
                match it.fenced {
                    Some(true) => text.push_str(" fenced"),
                    Some(false) => text.push_str(" unfenced"),
                    None => {}
                }
                match it.in_controlled_shutdown {
                    Some(true) => text.push_str(" in-controlled-shutdown"),
                    Some(false) => text.push_str(" not-shutting-down"),
                    None => {}
                }
                if let Some(directories) = &it.directories {
                    write!(text, " directories={}", directories.len()).unwrap();
                }
                text
            }
            Record::BrokerUnregistered { broker, .. } => format!("BrokerUnregistered {broker}"),
            Record::TopicCreated { name, .. } => format!("TopicCreated {name}"),
            Record::TopicDeleted { topic } => {
                let id = PartitionId {
                    topic: *topic,
                    index: PartitionIndex(0),
                };
                format!("TopicDeleted {}", self.named(id).trim_end_matches("-0"))
            }
            Record::PartitionCreated(it) => {
                format!(
                    "PartitionCreated {} {}",
                    self.named(it.partition),
                    state(&it.state)
                )
            }
            Record::PartitionChanged(it) => format!("PartitionChanged {}", self.changed(it)),
            Record::ConfigChanged { key, value, .. } => format!("ConfigChanged {key}={value:?}"),
            Record::MinIsrRetained { lowered_to, .. } => format!("MinIsrRetained above {lowered_to}"),
            Record::EligibleReplicasCleared { topic } => {
                let name = topic.map(|topic| {
                    self.named(PartitionId {
                        topic,
                        index: PartitionIndex(0),
                    })
                });
                let name = name
                    .as_deref()
                    .map_or("everywhere", |name| name.trim_end_matches("-0"));
                format!("EligibleReplicasCleared {name}")
            }
            Record::ProducerIdsAllocated { next, .. } => format!("ProducerIdsAllocated next={next}"),
            Record::LossesChanged(losses) => self.losses_changed(losses),
            other => security::record(other)
                .or_else(|| features::record(other))
                .unwrap_or_else(|| format!("{other:?}")),
        }
    }

    fn changed(&self, it: &PartitionChanged) -> String {
        let mut text = self.named(it.partition);
        let mut list = |name: &str, ids: &Option<Vec<BrokerId>>| {
            if let Some(ids) = ids {
                write!(text, " {name}={}", format_ids(ids)).unwrap();
            }
        };
        list("in-sync", &it.isr);
        list("eligible", &it.elr);
        list("last-known-elr", &it.last_known_elr);
        list("replicas", &it.replicas);
        list("adding", &it.adding_replicas);
        list("removing", &it.removing_replicas);
        if let Some(directories) = &it.directories {
            let names: Vec<String> = directories.iter().map(directory).collect();
            write!(text, " directories=({})", names.join(",")).unwrap();
        }
        match it.leader {
            Some(LeaderChange::To(broker)) => write!(text, " leader={broker}").unwrap(),
            Some(LeaderChange::Nobody) => text.push_str(" leader=nobody"),
            None => {}
        }
        if let Some(known) = it.last_known_leader {
            write!(text, " last-known={}", format_broker(known)).unwrap();
        }
        if it.releases_min_isr {
            text.push_str(" releases-min-isr");
        }
        if let Some(recovery) = it.recovery {
            write!(text, " {recovery:?}").unwrap();
        }
        text
    }
}

fn ids(text: &str) -> Vec<BrokerId> {
    text.split(',').map(|id| BrokerId(id.parse().unwrap())).collect()
}

fn directories(text: &str) -> Vec<DirectoryId> {
    let ids = text.split_terminator(',');
    ids.map(|id| DirectoryId(Uuid(id.parse().unwrap()))).collect()
}

fn format_ids(ids: &[BrokerId]) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("({})", ids.join(","))
}

fn directory(id: &DirectoryId) -> String {
    match *id {
        DirectoryId::UNASSIGNED => "unassigned".to_owned(),
        DirectoryId::MIGRATING => "none".to_owned(),
        id => id.0.0.to_string(),
    }
}

fn format_broker(id: Option<BrokerId>) -> String {
    id.map_or_else(|| "nobody".to_owned(), |id| id.to_string())
}

fn state(partition: &Partition) -> String {
    let mut text = format!(
        "in-sync={} leader={}",
        format_ids(&partition.isr),
        format_broker(partition.leader)
    );
    if !partition.elr.is_empty() {
        write!(text, " eligible={}", format_ids(&partition.elr)).unwrap();
    }
    if !partition.last_known_elr.is_empty() {
        write!(text, " last-known-elr={}", format_ids(&partition.last_known_elr)).unwrap();
    }
    if partition.last_known_leader.is_some() {
        write!(text, " last-known={}", format_broker(partition.last_known_leader)).unwrap();
    }
    if partition.recovery == LeaderRecovery::Recovering {
        text.push_str(" Recovering");
    }
    write!(text, " epochs={}/{}", partition.leader_epoch, partition.epoch).unwrap();
    text
}

fn format_refusal(refusal: &Refusal) -> String {
    let kind = format!("{refusal:?}");
    let kind = kind.split([' ', '(', '{']).next().unwrap_or_default();
    format!("refused {kind}")
}

fn format_reply(result: &Result<Reply, Refusal>) -> Option<String> {
    let reply = match result {
        Ok(reply) => reply,
        Err(refusal) => return Some(format_refusal(refusal)),
    };
    match reply {
        Reply::Heartbeat(it) => {
            let mut text = String::from("answer");
            text.push_str(if it.is_fenced { " fenced" } else { " unfenced" });
            text.push_str(if it.is_caught_up { " caught-up" } else { " behind" });
            text.push_str(if it.should_shut_down { " stop" } else { "" });
            Some(text)
        }
        Reply::TopicsCreated(topics) => topics
            .iter()
            .find_map(|result| result.result.as_ref().err().map(format_refusal))
            .or(Some("created".to_owned())),
        Reply::TopicsDeleted(topics) => topics
            .iter()
            .find_map(|result| result.refusal.as_ref().map(format_refusal)),
        Reply::PartitionsAltered(outcomes) => match &outcomes[0].result {
            Ok(status) => Some(format!(
                "answer in-sync={} leader={} epochs={}/{}",
                format_ids(&status.isr),
                format_broker(status.leader),
                status.leader_epoch,
                status.epoch
            )),
            Err(refusal) => Some(format_refusal(refusal)),
        },
        Reply::PartitionsCreated(topics) => topics
            .iter()
            .find_map(|result| result.refusal.as_ref().map(format_refusal))
            .or(Some("grown".to_owned())),
        Reply::ConfigsAltered(refusals) => refusals
            .iter()
            .find_map(|refusal| refusal.as_ref().map(format_refusal))
            .or(Some("configured".to_owned())),
        Reply::Reassigned(refusals) => refusals[0].as_ref().map(format_refusal),
        Reply::LeadersElected(outcomes) => {
            let lines = outcomes.iter().map(|election| {
                let result = election
                    .refusal
                    .as_ref()
                    .map_or("elected".to_owned(), format_refusal);
                format!("{}-{} {result}", election.topic, election.partition)
            });
            let lines: Vec<String> = lines.collect();
            if lines.is_empty() {
                Some("answer nothing".to_owned())
            } else {
                Some(format!("answer {}", lines.join(", ")))
            }
        }
        Reply::Rejoined { epoch, .. } => Some(format!("answer rejoined epoch={epoch}")),
        Reply::ElectionPreviewed(election) => Some(format!("answer {election}")),
        Reply::ProducerIds { first, count } => Some(format!("answer first={first} count={count}")),
        Reply::Throttled { reply, .. } => {
            format_reply(&Ok(reply.as_ref().clone())).map(|text| format!("{text}, throttled"))
        }
        Reply::Registered { .. } | Reply::Done => None,
        reply => security::format_reply(reply),
    }
}

fn format_effect(effect: &Effect) -> String {
    match effect {
        Effect::Activated { .. } => "activated".to_owned(),
        Effect::Deactivated { .. } => "deposed".to_owned(),
        Effect::BrokerFenced(expired) => {
            let (broker, cause, silent) = (
                expired.broker,
                expired.cause,
                expired.unresponsive_for.as_millis(),
            );
            format!("broker {broker} is fenced: {cause:?} after {silent} ms")
        }
        Effect::UncleanElectionCommitted(election) => format!("unclean: {election}"),
        other => format!("{other:?}"),
    }
}
