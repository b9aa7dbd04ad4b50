//! The kinds of findings. A name is released with its first version, and is the anchor of a section of `operate/findings.md`.

use serde::{Serialize, Serializer};

/// How bad a finding is, from the least to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nothing fails now, but something will, or a failure would cost more than it must.
    Risk,
    /// Something has happened that an operator should know of.
    Notice,
    /// An application fails, perhaps through its own fault.
    Application,
    /// The cluster serves, and usually repairs this by itself.
    Warning,
    /// The cluster serves, but a part of it does not work.
    Degraded,
    /// Writes with `acks=all` are rejected.
    ReadOnly,
    /// Requests fail.
    Unavailable,
}

impl Severity {
    /// All severities, in order.
    pub const ALL: [Self; 7] = [
        Self::Risk,
        Self::Notice,
        Self::Application,
        Self::Warning,
        Self::Degraded,
        Self::ReadOnly,
        Self::Unavailable,
    ];

    /// Returns the name in the JSON and in the metric.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Risk => "risk",
            Self::Notice => "notice",
            Self::Application => "application",
            Self::Warning => "warning",
            Self::Degraded => "degraded",
            Self::ReadOnly => "read-only",
            Self::Unavailable => "unavailable",
        }
    }

    /// Returns true if it fails `status --check`.
    pub fn is_problem(self) -> bool {
        Self::Degraded <= self
    }
}

/// The kind of node that knows enough to count a code in its metrics. The console counts all codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exporter {
    Broker,
    Controller,
    /// Brokers and controllers.
    Node,
    /// The rule compares nodes, or needs a client's view.
    Console,
}

macro_rules! codes {
    ($($variant:ident $name:literal $severity:ident $exporter:ident,)*) => {
        /// The kind of a finding. Causes come before their consequences, so the first finding has the step to take first.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $($variant,)*
        }

        impl Code {
            /// All codes, in order.
            pub const ALL: &[Code] = &[$(Self::$variant,)*];

            const fn row(self) -> (&'static str, Severity, Exporter) {
                match self {
                    $(Self::$variant => ($name, Severity::$severity, Exporter::$exporter),)*
                }
            }
        }
    };
}

codes! {
    // The quorum, without which few other steps work.
    ClusterAmbiguous "cluster-ambiguous" Degraded Console,
    ControllersDenyAccess "controllers-deny-access" Degraded Console,
    RestoreIncomplete "restore-incomplete" Unavailable Console,
    ControllerForeign "controller-foreign" Degraded Console,
    ControllerDiskFull "controller-disk-full" Degraded Controller,
    QuorumLeaderless "quorum-leaderless" Unavailable Controller,
    // Brokers that run, but cannot serve.
    BrokerRejected "broker-rejected" Unavailable Controller,
    BrokerCrashLooping "broker-crash-looping" Warning Controller,
    BrokerNotFollowing "broker-not-following" Degraded Broker,
    BrokerUnresponsive "broker-unresponsive" Degraded Console,
    LogDirOffline "log-dir-offline" Degraded Broker,
    DiskFull "disk-full" Degraded Broker,
    ObjectStoreFailing "object-store-failing" Degraded Broker,
    CertificateRejected "certificate-rejected" Warning Node,
    CertificateInvalid "certificate-invalid" Degraded Node,
    ClockWrong "clock-wrong" Degraded Console,
    BrokerSecurityFailing "broker-security-failing" Degraded Broker,
    ReplicaDamaged "replica-damaged" Degraded Broker,
    CoordinatorRecordDamaged "coordinator-record-damaged" Unavailable Broker,
    // What clients notice. The step of a partition names every broker that it needs.
    PartitionLeaderless "partition-leaderless" Unavailable Controller,
    PartitionStoreFailing "partition-store-failing" ReadOnly Controller,
    PartitionUnderMinIsr "partition-under-min-isr" ReadOnly Controller,
    ListenerFailing "listener-failing" Unavailable Broker,
    PartitionLogOffline "partition-log-offline" Unavailable Console,
    PartitionFilesMissing "partition-files-missing" Degraded Broker,
    // Nodes that are down.
    BrokerFenced "broker-fenced" Degraded Controller,
    BrokersUnreachable "brokers-unreachable" Unavailable Console,
    ControllerDown "controller-down" Degraded Controller,
    ControllerIsolated "controller-isolated" Degraded Console,
    ControllerReadOnly "controller-read-only" Degraded Controller,
    ControllerCatchingUp "controller-catching-up" Degraded Controller,
    ControllerWarning "controller-warning" Degraded Controller,
    // Work that does not finish. A write also waits for a replica or a controller that is down.
    PartitionOutage "partition-outage" Unavailable Broker,
    TransactionHanging "transaction-hanging" Degraded Console,
    ScaleDownBlocked "scale-down-blocked" Degraded Console,
    NodeRestarting "node-restarting" Degraded Controller,
    ReplicaRepairing "replica-repairing" Degraded Broker,
    BrokerCatchingUp "broker-catching-up" Degraded Broker,
    RestartWaiting "restart-waiting" Degraded Controller,
    WorkStalled "work-stalled" Degraded Node,
    LogUncleanable "log-uncleanable" Degraded Console,
    RetentionOverdue "retention-overdue" Degraded Console,
    BalancerBlocked "balancer-blocked" Degraded Controller,
    MirrorFailing "mirror-failing" Degraded Broker,
    SchemaRegistryFailing "schema-registry-failing" Degraded Broker,
    AuditDelayed "audit-delayed" Degraded Broker,
    InternalTopicMisconfigured "internal-topic-misconfigured" Degraded Broker,
    SecuritySettingsDiffer "security-settings-differ" Degraded Console,
    CertificateExpiring "certificate-expiring" Degraded Node,
    UnknownCode "unknown-code" Degraded Console,
    StateUnknown "state-unknown" Degraded Console,
    // These do not fail `status --check`.
    PartitionUnderReplicated "partition-under-replicated" Warning Controller,
    DiskDamaging "disk-damaging" Warning Broker,
    ScrubOverdue "scrub-overdue" Warning Broker,
    ClientTooOld "client-too-old" Application Broker,
    ApplicationFailing "application-failing" Application Broker,
    GroupCrashLoop "group-crash-loop" Application Broker,
    GroupPollTimeout "group-poll-timeout" Application Broker,
    GroupInstanceDuplicated "group-instance-duplicated" Application Broker,
    GroupAssignorsDiffer "group-assignors-differ" Application Broker,
    GroupSessionTimeout "group-session-timeout" Application Broker,
    GroupFallingBehind "group-falling-behind" Application Broker,
    TransactionBlocking "transaction-blocking" Application Console,
    RecordsLost "records-lost" Notice Controller,
    RetentionPaused "retention-paused" Notice Console,
    BrokerFailure "broker-failure" Risk Console,
    DiskFailure "disk-failure" Risk Console,
    RackFailure "rack-failure" Risk Console,
    ControllerFailure "controller-failure" Risk Console,
    DiskAlmostFull "disk-almost-full" Risk Broker,
    InternalTopicUnreplicated "internal-topic-unreplicated" Risk Console,
    UpgradeUnfinalised "upgrade-unfinalised" Risk Console,
    ClockSkewed "clock-skewed" Risk Console,
    AuthorizerMissing "authorizer-missing" Risk Console,
    BackupMissing "backup-missing" Risk Console,
    SettingsDiffer "settings-differ" Risk Console,
    StrayLogs "stray-logs" Risk Broker,
}

impl Code {
    /// Returns the code with this name. A newer release may report one that is unknown here.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.name() == name)
    }

    /// Returns the stable name.
    pub const fn name(self) -> &'static str {
        self.row().0
    }

    /// Returns the severity of every finding with this code.
    pub const fn severity(self) -> Severity {
        self.row().1
    }

    /// Returns the nodes that count it.
    pub const fn exporter(self) -> Exporter {
        self.row().2
    }

    /// Returns true if a finding needs all of its steps. Those of other findings are alternatives.
    pub fn needs_every_step(self) -> bool {
        (Self::BrokerFailure..=Self::ControllerFailure).contains(&self)
    }

    /// Returns true if a group's coordinator reports it about that group.
    pub const fn is_about_group(self) -> bool {
        matches!(
            self,
            Self::GroupCrashLoop
                | Self::GroupPollTimeout
                | Self::GroupInstanceDuplicated
                | Self::GroupAssignorsDiffer
                | Self::GroupSessionTimeout
                | Self::GroupFallingBehind
        )
    }

    /// Returns true if a finding names no topic or group beyond its subject. Others quote a node, which can name any.
    pub const fn names_only_its_subject(self) -> bool {
        matches!(
            self,
            Self::QuorumLeaderless
                | Self::BrokerUnresponsive
                | Self::PartitionLeaderless
                | Self::PartitionStoreFailing
                | Self::PartitionUnderMinIsr
                | Self::PartitionUnderReplicated
                | Self::BrokerFenced
                | Self::BrokersUnreachable
                | Self::ControllerDown
                | Self::ControllerIsolated
                | Self::ControllerCatchingUp
                | Self::TransactionHanging
                | Self::TransactionBlocking
                | Self::ClientTooOld
                | Self::ApplicationFailing
        ) || self.is_about_group()
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl Serialize for Severity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}
