//! Smoke tests of TLS.

use std::fs;

use harness::certificates::CertificateAuthority;
use harness::client_config::ConnectionConfig;
use harness::session::{CommandOutput, RunningCommand};

use crate::shared_clusters::{SECURED, create_topic};

#[test]
fn a_tls_client_is_served_only_if_it_trusts_the_brokers_certificate() {
    let cluster = &SECURED.get().cluster;
    create_topic(cluster, "encrypted");
    let other_ca = cluster.dir().join("other-ca.pem");
    fs::write(&other_ca, CertificateAuthority::new("Other").unwrap().certificate).unwrap();
    let config = cluster.tls_config();

    run_with_config(&config, "produce encrypted --value hello").success();

    let line = "consume encrypted --from-beginning --exit-at-end";
    assert_eq!(run_with_config(&config, line).success(), "hello\n");
    run_with_config(&config.with_truststore(&other_ca), line).expect_exit(1, "certificate");
}

fn run_with_config(config: &ConnectionConfig, line: &str) -> CommandOutput {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, config.properties()).unwrap();
    let line = format!("{line} --command-config {}", file.path().display());
    RunningCommand::spawn(&config.bootstrap, &line).finish()
}
