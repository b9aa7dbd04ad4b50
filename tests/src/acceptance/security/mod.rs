//! `cargo show access`: real clients log in by each mechanism that they speak, those who may not hear why, and Apache Kafka's
//! tools print what they print against Apache Kafka.

mod clients;
mod costs;
mod rejected;
mod sasl_cluster;
mod tools;

use super::Report;
use sasl_cluster::SaslCluster;

/// All rows.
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
    tools::checks(report);
    costs::checks(report);
}
