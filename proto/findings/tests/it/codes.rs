//! Every code has a case here, or this file does not compile. A case shows the finding on a snapshot, and names the process
//! test that follows its advice unless real processes would add nothing.

use std::path::{Path, PathBuf};

use findings::explain::{self, Health};
use findings::rules::mirrors::diverged_steps;
use findings::snapshot::{
    ClientFailureView, CoordinatorProblem, HangingTransaction, LogDirView, LossView, MirrorProblem,
    NodeLogDir, OfflineLogs, OpenTransaction, OutageView, PausedRetention, RejectedBroker, RestartView, Role,
    StallView, TieringProblem, UncleanableLog,
};
use findings::{Code, Cost, Exporter, Finding};
use ids::{BrokerId, DirectoryId, MetadataOffset, Uuid};
use metadata::wal::StoreReport;

use crate::crash_loops::started;
use crate::fixture::{Cluster, DISK, add_topic, edit_broker, leaderless, on, with_isr};
use crate::nodes::{add_certificate, finalise, log_dir, security};
use crate::partitions::blocked_balancer;
use crate::quorum::stranger;

/// Where the advice of a code is followed.
enum Tried {
    /// In this file of `tests/process`, which names the code.
    Process(&'static str),
    /// Nowhere here: its first step is work on a machine, and no command of ours.
    Snapshot,
}

use Tried::{Process, Snapshot};

type Case = (Code, Tried, fn(&mut Cluster));

const CASES: [Case; Code::ALL.len()] = [
    (Code::ClusterAmbiguous, Snapshot, |cluster| {
        cluster.quorum().leader = None;
        cluster.quorum().is_ambiguous = true;
    }),
    (Code::ControllersDenyAccess, Snapshot, |cluster| {
        cluster.quorum().leader = None;
        cluster.quorum().is_rejected = true;
    }),
    (
        Code::RestoreIncomplete,
        Process("cli/advice/quorum.rs"),
        |cluster| {
            cluster.quorum().leader = None;
            cluster.quorum().controllers.clear();
            cluster.quorum().foreign = vec![stranger(Some(1))];
        },
    ),
    (
        Code::ControllerForeign,
        Process("cli/advice/quorum.rs"),
        |cluster| cluster.quorum().foreign = vec![stranger(None)],
    ),
    (Code::ControllerDiskFull, Snapshot, |cluster| {
        cluster.quorum().findings = vec![Finding::new(Code::ControllerDiskFull, text()).step(text())]
    }),
    (
        Code::QuorumLeaderless,
        Process("cli/advice/quorum.rs"),
        |cluster| cluster.quorum().leader = None,
    ),
    (Code::BrokerRejected, Process("cli/advice/quorum.rs"), |cluster| {
        cluster.quorum().rejected_brokers = vec![RejectedBroker {
            id: 1,
            reason: text(),
        }]
    }),
    (
        Code::BrokerCrashLooping,
        Process("cli/advice/nodes.rs"),
        |cluster| cluster.quorum().findings = Vec::from_iter(started(3).finding(BrokerId(1))),
    ),
    (
        Code::BrokerNotFollowing,
        Process("cli/advice/nodes.rs"),
        |cluster| cluster.broker(1).not_following = Some(text()),
    ),
    (
        Code::BrokerUnresponsive,
        Process("cli/advice/nodes.rs"),
        |cluster| cluster.broker(1).answers = Some(false),
    ),
    (Code::LogDirOffline, Process("cli/advice/nodes.rs"), |cluster| {
        cluster.reports.log_dirs = vec![LogDirView {
            offline: Some(text()),
            ..log_dir(0, 0)
        }]
    }),
    (Code::DiskFull, Snapshot, |cluster| {
        cluster.reports.log_dirs = vec![log_dir(0, 1 << 30)]
    }),
    (Code::ObjectStoreFailing, Snapshot, |cluster| {
        cluster.broker(1).tiering_problems = vec![TieringProblem {
            partition: None,
            cause: text(),
            next: text(),
        }]
    }),
    (
        Code::CertificateRejected,
        Process("cli/advice/nodes.rs"),
        |cluster| cluster.node(1).reload_errors = [text()].into(),
    ),
    (Code::CertificateInvalid, Snapshot, |cluster| {
        add_certificate(cluster, 0..1, 2)
    }),
    (Code::ClockWrong, Snapshot, |cluster| {
        set_clock(cluster, 3_600_000)
    }),
    (Code::BrokerSecurityFailing, Snapshot, |cluster| {
        cluster.broker(1).security_problem = Some(text())
    }),
    (Code::ReplicaDamaged, Process("cli/scrub.rs"), |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::ReplicaDamaged, text()).step(text())]
    }),
    (
        Code::CoordinatorRecordDamaged,
        Process("consumer_groups/damaged_records.rs"),
        |cluster| {
            cluster.broker(1).coordinator_problems = vec![CoordinatorProblem {
                partition: "__consumer_offsets-0".to_owned(),
                offset: 7,
                owner: None,
                cause: text(),
                next: "run that release again. Otherwise skip it. This gives up the record".to_owned(),
            }]
        },
    ),
    (
        Code::PartitionLeaderless,
        Process("cli/advice/nodes.rs"),
        |cluster| add_topic(&mut cluster.image, "t", leaderless(&[]), &[]),
    ),
    (Code::PartitionStoreFailing, Snapshot, fail_store),
    (
        Code::PartitionUnderMinIsr,
        Process("cli/advice/nodes.rs"),
        |cluster| add_topic(&mut cluster.image, "t", with_isr(&[1]), &[]),
    ),
    (
        Code::ListenerFailing,
        Process("cli/advice/applications.rs"),
        |cluster| cluster.broker(1).client_failures = vec![client_failure()],
    ),
    (Code::PartitionLogOffline, Snapshot, |cluster| {
        cluster.reports.unserved = vec![OfflineLogs {
            broker: 1,
            partitions: ["t-0".to_owned()].into(),
        }]
    }),
    (
        Code::PartitionFilesMissing,
        Process("cli/advice/nodes.rs"),
        |cluster| {
            cluster.broker(1).findings = vec![Finding::new(Code::PartitionFilesMissing, text()).step(text())]
        },
    ),
    (Code::BrokerFenced, Process("cli/advice/nodes.rs"), |cluster| {
        cluster.fence(&[1])
    }),
    (Code::BrokersUnreachable, Snapshot, |cluster| {
        cluster.reports.broker_error = Some(text())
    }),
    (Code::ControllerDown, Process("cli/advice/quorum.rs"), |cluster| {
        cluster.quorum().controllers[1].answers = false
    }),
    (Code::ControllerIsolated, Snapshot, |cluster| {
        cluster.quorum().controllers[1].isolated = true
    }),
    (Code::ControllerReadOnly, Snapshot, |cluster| {
        cluster.quorum().controllers[1].quarantine = Some(text())
    }),
    (Code::ControllerCatchingUp, Snapshot, |cluster| {
        cluster.quorum().controllers[1].learns = true
    }),
    (Code::ControllerWarning, Snapshot, |cluster| {
        cluster.quorum().warnings = vec![text()]
    }),
    (Code::PartitionOutage, Snapshot, |cluster| {
        cluster.broker(1).outages = vec![outage()]
    }),
    (
        Code::TransactionHanging,
        Process("cli/advice/applications.rs"),
        |cluster| {
            cluster.reports.hanging_transactions = vec![HangingTransaction {
                topic: "t".to_owned(),
                partition: 0,
                producer_id: 7,
                start_offset: 0,
                last_written_ms: None,
                abort_command: "millrace transaction abort".to_owned(),
            }]
        },
    ),
    (Code::ScaleDownBlocked, Snapshot, |cluster| {
        cluster.reports.blocked_scale_downs = vec![text()]
    }),
    (Code::NodeRestarting, Snapshot, |cluster| {
        cluster.quorum().restarts = vec![lease()]
    }),
    (Code::ReplicaRepairing, Snapshot, |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::ReplicaRepairing, text()).step(text())]
    }),
    (Code::BrokerCatchingUp, Snapshot, |cluster| {
        cluster.broker(1).shortfall = Some(text())
    }),
    (Code::RestartWaiting, Process("restarts/roll.rs"), |cluster| {
        cluster.quorum().restarts = vec![RestartView {
            waiting: true,
            ..lease()
        }]
    }),
    (
        Code::WorkStalled,
        Process("tiered_storage/cleanup.rs"),
        |cluster| {
            cluster.quorum().stalls = vec![StallView {
                work: text(),
                topic: None,
                partition: None,
                brokers: vec![1],
                duration_ms: 60_000,
                cause: text(),
                next: text(),
            }]
        },
    ),
    (
        Code::LogUncleanable,
        Process("compaction/cleaner.rs"),
        |cluster| {
            cluster.reports.log_dirs = vec![LogDirView {
                uncleanable: vec![UncleanableLog {
                    topic: "t".to_owned(),
                    partition: 0,
                    why: text(),
                }],
                ..LogDirView::default()
            }]
        },
    ),
    (
        Code::RetentionOverdue,
        Process("cli/advice/quorum.rs"),
        |cluster| {
            cluster.reports.paused_retention = Some(PausedRetention {
                expired_bytes: [("t".to_owned(), 1)].into(),
                ..PausedRetention::default()
            })
        },
    ),
    (Code::BalancerBlocked, Snapshot, |cluster| {
        cluster.quorum().balancer = Some(blocked_balancer())
    }),
    (Code::MirrorFailing, Process("mirrors/compaction.rs"), |cluster| {
        cluster.broker(1).mirror_problems = vec![MirrorProblem {
            mirror: "m".to_owned(),
            partition: None,
            cause: text(),
            next: text(),
            steps: diverged_steps("m", "t", ""),
        }]
    }),
    (Code::SchemaRegistryFailing, Snapshot, |cluster| {
        cluster.broker(1).schema_registry_problems = vec![text()]
    }),
    (Code::AuditDelayed, Snapshot, |cluster| {
        cluster.broker(1).audit_problem = Some(text())
    }),
    (
        Code::InternalTopicMisconfigured,
        Process("topics/internal_topics.rs"),
        |cluster| cluster.broker(1).internal_topic_problems = vec![text()],
    ),
    (
        Code::SecuritySettingsDiffer,
        Process("topics/internal_topics.rs"),
        |cluster| {
            cluster.broker(1).security_settings = security(false, false);
            cluster.quorum().controllers[0].security_settings = security(true, true);
        },
    ),
    (Code::CertificateExpiring, Snapshot, |cluster| {
        add_certificate(cluster, 0..10, 2)
    }),
    (Code::UnknownCode, Snapshot, |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::UnknownCode, text()).step(text())]
    }),
    (Code::StateUnknown, Snapshot, |cluster| {
        cluster.reports.unknown = vec![text()]
    }),
    (
        Code::PartitionUnderReplicated,
        Process("cli/advice/nodes.rs"),
        |cluster| add_topic(&mut cluster.image, "t", with_isr(&[1, 2]), &[]),
    ),
    (Code::DiskDamaging, Process("cli/scrub.rs"), |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::DiskDamaging, text()).step(text())]
    }),
    (Code::ScrubOverdue, Snapshot, |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::ScrubOverdue, text()).step(text())]
    }),
    (
        Code::ClientTooOld,
        Process("cli/advice/applications.rs"),
        |cluster| cluster.broker(1).findings = vec![Finding::new(Code::ClientTooOld, text()).step(text())],
    ),
    (
        Code::ApplicationFailing,
        Process("cli/advice/applications.rs"),
        |cluster| cluster.broker(1).client_errors = vec![client_failure()],
    ),
    (Code::GroupCrashLoop, Process("cli/advice/groups.rs"), |cluster| {
        cluster.broker(1).findings = vec![Finding::new(Code::GroupCrashLoop, text()).step(text())]
    }),
    (
        Code::GroupPollTimeout,
        Process("cli/advice/groups.rs"),
        |cluster| {
            cluster.broker(1).findings = vec![Finding::new(Code::GroupPollTimeout, text()).step(text())]
        },
    ),
    (
        Code::GroupInstanceDuplicated,
        Process("cli/advice/groups.rs"),
        |cluster| {
            cluster.broker(1).findings =
                vec![Finding::new(Code::GroupInstanceDuplicated, text()).step(text())]
        },
    ),
    (
        Code::GroupAssignorsDiffer,
        Process("cli/advice/groups.rs"),
        |cluster| {
            cluster.broker(1).findings = vec![Finding::new(Code::GroupAssignorsDiffer, text()).step(text())]
        },
    ),
    (
        Code::GroupSessionTimeout,
        Process("cli/advice/groups.rs"),
        |cluster| {
            cluster.broker(1).findings = vec![Finding::new(Code::GroupSessionTimeout, text()).step(text())]
        },
    ),
    (
        Code::GroupFallingBehind,
        Process("cli/advice/groups.rs"),
        |cluster| {
            cluster.broker(1).findings = vec![Finding::new(Code::GroupFallingBehind, text()).step(text())]
        },
    ),
    (
        Code::TransactionBlocking,
        Process("cli/advice/applications.rs"),
        |cluster| {
            cluster.reports.open_transactions = vec![OpenTransaction {
                topic: "t".to_owned(),
                partition: 0,
                start_offset: 0,
                since_ms: Some(-20_000),
                ends: text(),
            }]
        },
    ),
    (Code::RecordsLost, Process("cli/advice/nodes.rs"), |cluster| {
        cluster.reports.losses = vec![LossView {
            name: "t-0".to_owned(),
            time: text(),
            cause: text(),
            events: 1,
            records_lost_at_least: 1,
            first_offset: None,
            last_offset: None,
        }]
    }),
    (
        Code::RetentionPaused,
        Process("cli/advice/quorum.rs"),
        |cluster| cluster.reports.paused_retention = Some(PausedRetention::default()),
    ),
    (Code::BrokerFailure, Process("cli/advice/risks.rs"), |cluster| {
        add_topic(&mut cluster.image, "t", on(&[1]), &[])
    }),
    (Code::DiskFailure, Process("cli/advice/risks.rs"), |cluster| {
        edit_broker(&mut cluster.image, 1, |broker| {
            broker.directories = vec![DISK, DirectoryId(Uuid(1001))]
        });
        add_topic(&mut cluster.image, "t", on(&[1]), &[]);
    }),
    (Code::RackFailure, Process("cli/advice/risks.rs"), |cluster| {
        *cluster = Cluster::new(&["a", "a", "b"])
    }),
    (
        Code::ControllerFailure,
        Process("cli/advice/risks.rs"),
        |cluster| cluster.quorum().controllers.truncate(1),
    ),
    (Code::DiskAlmostFull, Snapshot, |cluster| {
        cluster.reports.log_dirs = vec![log_dir(90 << 20, 1 << 30)]
    }),
    (
        Code::InternalTopicUnreplicated,
        Process("cli/advice/risks.rs"),
        |cluster| add_topic(&mut cluster.image, "__consumer_offsets", on(&[1]), &[]),
    ),
    (
        Code::UpgradeUnfinalised,
        Process("cli/advice/risks.rs"),
        |cluster| finalise(cluster, 15),
    ),
    (Code::ClockSkewed, Snapshot, |cluster| set_clock(cluster, 10_000)),
    (Code::AuthorizerMissing, Snapshot, |cluster| {
        cluster.set(1, "authorizer.class.name", "")
    }),
    (Code::BackupMissing, Process("cli/advice/risks.rs"), |cluster| {
        cluster.reports.brokers = None;
        for voter in &mut cluster.quorum().controllers {
            voter.node.as_mut().unwrap().backup_age_ms = None;
        }
    }),
    (Code::SettingsDiffer, Process("cli/advice/risks.rs"), |cluster| {
        cluster.set(1, "log.retention.ms", "5");
        cluster.set(2, "log.retention.ms", "7");
    }),
    (Code::StrayLogs, Process("cli/advice/nodes.rs"), |cluster| {
        cluster.node(1).log_dirs = vec![NodeLogDir {
            stray_logs: 1,
            ..NodeLogDir::default()
        }]
    }),
];

fn text() -> String {
    "what a node says".to_owned()
}

fn set_clock(cluster: &mut Cluster, ahead_ms: i64) {
    cluster.node(1).clock_ahead_ms = Some(ahead_ms..=ahead_ms);
}

fn fail_store(cluster: &mut Cluster) {
    add_topic(&mut cluster.image, "t", on(&[1]), &[("diskless.enable", "true")]);
    cluster.image.wal.reports.insert(
        BrokerId(1),
        StoreReport {
            is_working: false,
            checked_at: MetadataOffset(0),
        },
    );
}

fn lease() -> RestartView {
    RestartView {
        role: Role::Broker,
        id: 1,
        waiting: false,
        reason: text(),
    }
}

fn outage() -> OutageView {
    OutageView {
        kind: "partition".to_owned(),
        topic: "t".to_owned(),
        partition: 0,
        group: None,
        duration_ms: 9000,
        last_error: text(),
        is_unstarted: false,
    }
}

fn client_failure() -> ClientFailureView {
    ClientFailureView {
        listener: "APPS".to_owned(),
        attempt: "Produce".to_owned(),
        duration_ms: 9000,
        cause: text(),
        next: text(),
        has_findings: false,
        topic: None,
    }
}

fn broken(cause: fn(&mut Cluster)) -> Cluster {
    let mut cluster = Cluster::of_three();
    cause(&mut cluster);
    cluster
}

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

#[test]
fn every_code_has_a_case_and_the_sound_cluster_has_no_finding() {
    assert_eq!(CASES.map(|(code, ..)| code), Code::ALL);
    assert_eq!(Cluster::of_three().all(), []);
}

#[test]
fn every_finding_starts_with_a_step_that_gives_up_nothing() {
    for (code, _, cause) in CASES {
        let steps = broken(cause).finding(code).next;
        assert!(steps[0].cost < Cost::Data, "{code:?}");
        for step in steps {
            assert_eq!(
                step.text.contains("This gives up "),
                step.cost == Cost::Data,
                "{code:?}"
            );
        }
    }
}

#[test]
fn no_explanation_calls_a_cluster_with_a_problem_healthy() {
    for (code, _, cause) in CASES
        .into_iter()
        .filter(|(code, ..)| code.severity().is_problem())
    {
        let cluster = broken(cause);
        let explanation = explain::cluster(&cluster.snapshot(), cluster.metadata());
        assert_ne!(explanation.health, Health::Healthy, "{code:?}");
        assert!(!explanation.state.text.contains("all in sync"), "{code:?}");
    }
}

#[test]
fn a_process_test_follows_every_first_step_that_changes_the_cluster_with_a_command() {
    for (code, tried, cause) in CASES {
        match tried {
            Process(file) => {
                let source = std::fs::read_to_string(workspace().join("tests/process").join(file)).unwrap();
                assert!(
                    source.contains(&format!("\"{}\"", code.name())),
                    "{file} lacks {}",
                    code.name()
                );
            }
            Snapshot => {
                let command = broken(cause)
                    .finding(code)
                    .next
                    .remove(0)
                    .command
                    .unwrap_or_default();
                assert!(
                    !command.starts_with("millrace") || command.starts_with("millrace store check"),
                    "{code:?}: {command}"
                );
            }
        }
    }
}

/// The line below each heading is generated. `MILLRACE_TRANSCRIPTS=write` rewrites it.
#[test]
fn the_manual_has_a_section_for_every_code_in_their_order() {
    let path = workspace().join("deploy/docs/operate/findings.md");
    let page = std::fs::read_to_string(&path).unwrap();
    let mut sections = page.split("\n### ");
    let mut expected = sections.next().unwrap().to_owned();
    for code in Code::ALL {
        let [name, _, body] = sections
            .next()
            .unwrap_or_default()
            .splitn(3, "\n\n")
            .collect::<Vec<_>>()[..]
        else {
            panic!("findings.md needs a section ### {}", code.name());
        };
        assert_eq!(name, code.name());
        let exporter = match code.exporter() {
            Exporter::Broker => "brokers and the console",
            Exporter::Controller => "controllers and the console",
            Exporter::Node => "all nodes and the console",
            Exporter::Console => "the console",
        };
        expected += &format!(
            "\n### {name}\n\nSeverity `{}`, counted by {exporter}.\n\n{body}",
            code.severity().name()
        );
    }
    if std::env::var("MILLRACE_TRANSCRIPTS").is_ok_and(|mode| mode == "write") {
        std::fs::write(&path, &expected).unwrap();
    } else {
        assert!(
            page == expected,
            "findings.md is out of date; run this test with MILLRACE_TRANSCRIPTS=write"
        );
    }
}
