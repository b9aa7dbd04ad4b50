//! Converts the findings that nodes report, and the report that both kinds of nodes send.

use findings::snapshot::{NodeCertificate, NodeLogDir, NodeView, SecuritySettings, StallView};
use findings::{Application, Code, Cost, Fact, Finding, Severity, Step, Subject};

use crate::v1;

impl From<Finding> for v1::Finding {
    fn from(finding: Finding) -> Self {
        let step = |step: Step| v1::FindingStep {
            text: step.text,
            causes_outage: step.cost == Cost::Outage,
            gives_up_data: step.cost == Cost::Data,
        };
        let subject = finding.subject;
        Self {
            code: finding.code.name().to_owned(),
            severity: finding.severity.name().to_owned(),
            summary: finding.summary,
            since: finding.since,
            causes: finding.causes.into_iter().map(|cause| cause.text).collect(),
            next: finding.next.into_iter().map(step).collect(),
            brokers: subject.brokers.into_iter().collect(),
            controllers: subject.controllers.into_iter().collect(),
            topics: (subject
                .topics
                .into_iter()
                .map(|(name, partitions)| v1::FindingTopic { name, partitions }))
            .collect(),
            group: subject.group,
            transactional_id: subject.transactional_id,
            application: subject.application.map(|application| v1::FailingApplication {
                client_id: application.client_id,
                principal: application.principal,
                host: application.host,
                attempt: application.attempt,
                error: application.error,
                is_retriable: application.is_retriable,
            }),
        }
    }
}

impl From<v1::Finding> for Finding {
    fn from(reported: v1::Finding) -> Self {
        let step = |step: v1::FindingStep| match (step.gives_up_data, step.causes_outage) {
            (true, _) => Step::new(Cost::Data, step.text),
            (false, true) => Step::new(Cost::Outage, step.text),
            (false, false) => Step::new(Cost::None, step.text),
        };
        let mut finding = Self::new(
            Code::named(&reported.code).unwrap_or(Code::UnknownCode),
            reported.summary,
        );
        finding.causes = reported.causes.into_iter().map(Fact::new).collect();
        if finding.code == Code::UnknownCode {
            let severity = Severity::ALL
                .into_iter()
                .find(|severity| severity.name() == reported.severity);
            finding.severity = severity.unwrap_or(finding.severity);
            finding = finding.cause(format!(
                "a newer release reports this with the code {}",
                reported.code
            ));
        }
        finding.since = reported.since;
        finding.next = reported.next.into_iter().map(step).collect();
        finding.subject = Subject {
            brokers: reported.brokers.into_iter().collect(),
            controllers: reported.controllers.into_iter().collect(),
            topics: reported
                .topics
                .into_iter()
                .map(|topic| (topic.name, topic.partitions))
                .collect(),
            group: reported.group,
            transactional_id: reported.transactional_id,
            application: reported.application.map(|application| Application {
                client_id: application.client_id,
                principal: application.principal,
                host: application.host,
                attempt: application.attempt,
                error: application.error,
                is_retriable: application.is_retriable,
            }),
        };
        finding
    }
}

impl v1::NodeReport {
    /// Converts the report. The node has written it between these two readings of this machine's clock, if it was timed.
    pub fn into_view(self, round_trip: Option<&std::ops::RangeInclusive<i64>>) -> NodeView {
        let ahead_of = |time: &i64| self.wall_time_ms.saturating_sub(*time);
        let certificate = |certificate: v1::NodeCertificate| NodeCertificate {
            key: certificate.key,
            subject: certificate.subject,
            not_before_ms: certificate.not_before_ms,
            not_after_ms: certificate.not_after_ms,
        };
        let log_dir = |dir: v1::NodeLogDir| NodeLogDir {
            id: dir.id,
            path: dir.path,
            stray_logs: dir.stray_logs,
            stray_log_bytes: dir.stray_log_bytes,
        };
        NodeView {
            clock_ahead_ms: round_trip.map(|trip| ahead_of(trip.end())..=ahead_of(trip.start())),
            certificates: self.certificates.into_iter().map(certificate).collect(),
            settings: self
                .settings
                .into_iter()
                .map(|setting| (setting.key, setting.value))
                .collect(),
            log_dirs: self.log_dirs.into_iter().map(log_dir).collect(),
            is_ephemeral: self.is_ephemeral,
            backup_age_ms: self.backup_age_ms,
            supervisor: self.supervisor,
            reload_errors: self.reload_errors.into_iter().collect(),
        }
    }
}

impl From<v1::SecuritySettings> for SecuritySettings {
    fn from(reported: v1::SecuritySettings) -> Self {
        Self {
            audit_log: reported.audit_log,
            token_secret_checksum: reported.token_secret_checksum,
            uses_controller_tls: reported.uses_controller_tls,
            accepts_both_protocols: reported.accepts_both_protocols,
        }
    }
}

impl From<v1::Stall> for StallView {
    fn from(stall: v1::Stall) -> Self {
        Self {
            work: stall.work,
            partition: stall.topic.is_some().then_some(stall.partition),
            topic: stall.topic,
            brokers: stall.brokers,
            duration_ms: stall.duration_ms,
            cause: stall.cause,
            next: stall.next_step,
        }
    }
}
