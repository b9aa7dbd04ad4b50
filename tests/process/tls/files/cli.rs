//! The CLI with the key stores that users of Kafka's tools have.
#![cfg(feature = "ci")]

use std::process::{Command, Output};

use harness::binaries::binary;
use harness::cluster::Cluster;
use harness::needs;

use super::pki::WorkDir;

/// Runs `millrace topic list` in `dir`, with these client properties.
fn list_topics(dir: &WorkDir, properties: &str) -> Output {
    dir.write("client.properties", properties);
    let mut command = Command::new(binary("millrace").unwrap());
    command.args(["topic", "list", "--command-config", "client.properties"]);
    command.current_dir(dir.path("")).env_clear().output().unwrap()
}

#[test]
fn pkcs12_and_jks_stores_are_read_with_their_passwords() {
    needs!(Java, Openssl);
    let cluster = Cluster::builder()
        .tls()
        .set("ssl.client.auth", "required")
        .start()
        .unwrap();
    for kind in ["PKCS12", "JKS"] {
        let dir = WorkDir::new();
        std::fs::copy(cluster.dir().join("truststore.pem"), dir.path("ca.pem")).unwrap();
        std::fs::copy(cluster.dir().join("keystore.pem"), dir.path("own.pem")).unwrap();
        dir.run(&format!(
            "keytool -importcert -noprompt -alias ca -file ca.pem -keystore trusted -storetype {kind} -storepass geheim"
        ));
        dir.run("openssl pkcs12 -export -in own.pem -name me -passout pass:geheim -out own.p12");
        dir.run(&format!(
            "keytool -importkeystore -noprompt -srckeystore own.p12 -srcstorepass geheim -destkeystore own \
             -deststoretype {kind} -deststorepass geheim"
        ));
        let properties = format!(
            "security.protocol=SSL\nbootstrap.servers={}\nssl.truststore.type={kind}\nssl.truststore.location=trusted\n\
             ssl.truststore.password=geheim\nssl.keystore.type={kind}\nssl.keystore.location=own\n\
             ssl.keystore.password=geheim\nssl.key.password=geheim\n",
            cluster.tls_config().bootstrap
        );

        let listed = list_topics(&dir, &properties);
        assert_eq!(listed.status.code(), Some(0), "{kind}: {listed:?}");

        let rejected = list_topics(&dir, &properties.replace("geheim", "falsch"));
        let reason = String::from_utf8_lossy(&rejected.stderr);
        assert_eq!(rejected.status.code(), Some(2), "{reason}");
        assert!(
            reason.contains("store.password") && !reason.contains("falsch"),
            "{reason}"
        );
    }
}
