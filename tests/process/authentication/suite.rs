//! `cargo acceptance access`: real clients authenticate with each mechanism that they support, rejected clients see the
//! reason, and Apache Kafka's tools print the same as against Apache Kafka.
#![cfg(feature = "nightly")]

use super::sasl_cluster::SaslCluster;
use super::{clients, kerberos_renewal, rejected, securing_waits, token_tool};
use crate::acls::{costs, kafka_tools};
use crate::audit::denials;
use crate::report::Report;

/// Runs all checks.
pub fn run_suite(report: &mut Report) {
    if report.selects_any("client") || report.selects_any("refused") || report.selects_any("cost of logins") {
        match SaslCluster::start() {
            Ok(sasl) => {
                clients::checks(report, &sasl);
                rejected::checks(report, &sasl);
                costs::sasl_checks(report, &sasl);
            }
            Err(error) => report.check("client", || Err(error)),
        }
    }
    kafka_tools::checks(report);
    report.check("kerberos", kerberos_renewal::renewal_and_rotation);
    report.check("delegation tokens", token_tool::compare_tool);
    report.check("audit of denials", denials::compare_logs);
    report.check("securing a running cluster", securing_waits::compare_waits);
    costs::checks(report);
}
