//! Controller listeners that authenticate nodes over SASL_SSL, with PLAIN and SCRAM.
#![cfg(feature = "ci")]

use std::path::Path;
use std::sync::Arc;

use certificates::TestCa;
use config::{BrokerSettings, NodeConfig, NodeId, Role, SaslClientSettings, SaslCredentials, Secret};
use grpc::v1::StatusRequest;
use grpc::v1::metadata_client::MetadataClient;
use harness::cluster::launch::NodeSettings;
use harness::cluster::{broker, node_log};
use harness::controllers::{Controllers, eventually};
use harness::process::Process;
use metadata::principal::Principal;
use net::NodeSecurity;
use tls::Tls;

/// The settings for one SASL mechanism.
struct SaslSetup {
    mechanism: &'static str,
    module: &'static str,
    /// JAAS entries for the users that controllers accept, in addition to their own credentials.
    users: &'static str,
    extra_settings: &'static [&'static str],
}

const PLAIN: SaslSetup = SaslSetup {
    mechanism: "PLAIN",
    module: "org.apache.kafka.common.security.plain.PlainLoginModule",
    users: " user_controller=\"one\" user_broker=\"two\" user_shop=\"three\"",
    extra_settings: &[],
};

const SCRAM: SaslSetup = SaslSetup {
    mechanism: "SCRAM-SHA-512",
    module: "org.apache.kafka.common.security.scram.ScramLoginModule",
    users: "",
    extra_settings: &[
        "initial.scram.credentials=SCRAM-SHA-512=[name=controller,password=one];\
             SCRAM-SHA-512=[name=broker,password=two];SCRAM-SHA-512=[name=shop,password=three]",
    ],
};

impl SaslSetup {
    /// Returns the settings of a node that authenticates with this mechanism.
    fn settings(&self, dir: &Path, user: &str, password: &str, users: &str) -> Vec<String> {
        let SaslSetup {
            mechanism, module, ..
        } = self;
        let lowercase = mechanism.to_lowercase();
        vec![
            "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT".to_owned(),
            format!("sasl.mechanism.controller.protocol={mechanism}"),
            format!(
                "listener.name.controller.{lowercase}.sasl.jaas.config={module} required username=\"{user}\" \
                 password=\"{password}\"{users};"
            ),
            "ssl.truststore.type=PEM".to_owned(),
            format!("ssl.truststore.location={}", dir.join("authority.pem").display()),
            "super.users=User:controller;User:broker".to_owned(),
        ]
    }

    fn controllers(&self) -> Controllers {
        let mut controllers = Controllers::configured(3);
        let dir = controllers.dir.path().to_owned();
        write_certificates(&dir);
        let mut settings = self.settings(&dir, "controller", "one", self.users);
        settings.extend([
            format!("sasl.enabled.mechanisms={}", self.mechanism),
            "ssl.keystore.type=PEM".to_owned(),
            format!("ssl.keystore.location={}", dir.join("controller.pem").display()),
        ]);
        settings.extend(self.extra_settings.iter().map(|&pair| pair.to_owned()));
        let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
        controllers.set(&settings);
        controllers.security = Some(self.caller(&dir, "broker", "two"));
        (0..3).for_each(|index| controllers.run(index));
        controllers
    }

    /// Returns the security settings for calling controllers as a broker would.
    fn caller(&self, dir: &Path, user: &str, password: &str) -> NodeSecurity {
        let mut file = "process.roles=broker\nnode.id=9\ncontroller.quorum.voters=101@127.0.0.1:1\n\
                        controller.listener.names=CONTROLLER\n"
            .to_owned();
        for line in self.settings(dir, user, password, "") {
            file.push_str(&line);
            file.push('\n');
        }
        let config = NodeConfig::resolve(Some(&file), &[], &[]).unwrap();
        assert_eq!((config.role(), config.node_id()), (Role::Broker, NodeId(9)));
        let settings = BrokerSettings::from_config(&config).unwrap();
        let tls = Tls::open(&settings.controller_tls.unwrap()).unwrap();
        let sasl_settings: SaslClientSettings = settings.controller_sasl.unwrap();
        let with = SaslCredentials::Password {
            user: user.to_owned(),
            password: Secret::new(password),
        };
        assert_eq!(sasl_settings.credentials, with);
        let fetch: sasl::FetchFn = Arc::new(|_| Box::pin(async { Err("nothing is fetched".to_owned()) }));
        NodeSecurity::new(Some(tls), &net::SuperUsers::of(&[Principal::user("controller")]))
            .with_sasl_client(&sasl_settings, &fetch)
    }

    fn broker(&self, controllers: &Controllers, password: &str) -> Process {
        let dir = controllers.dir.path();
        let settings = NodeSettings::new(broker(1), &controllers.voters(), 0, &[dir.join("broker")])
            .with(&["controller.listener.names=CONTROLLER"])
            .with(&self.settings(dir, "broker", password, ""));
        Process::start(settings.command(&[]).unwrap(), &dir.join("broker.log")).unwrap()
    }
}

/// Writes a CA and a controller certificate that carries no node identity.
fn write_certificates(dir: &Path) {
    let ca = TestCa::new("authority");
    std::fs::write(dir.join("authority.pem"), ca.pem()).unwrap();
    std::fs::write(dir.join("controller.pem"), ca.keystore("server", &["127.0.0.1"])).unwrap();
}

/// Returns the error that a rejected caller receives.
async fn rejection_reason(controllers: &mut Controllers, caller: NodeSecurity) -> String {
    let usual = controllers.security.replace(caller);
    let mut client = MetadataClient::new(controllers.channel(0));
    controllers.security = usual;
    let status = client.status(StatusRequest {}).await.unwrap_err();
    format!("{status:?}")
}

async fn nodes_form_a_cluster(sasl_setup: &SaslSetup) {
    let mut controllers = sasl_setup.controllers();
    let dir = controllers.dir.path().to_owned();
    let active = controllers.active().await;
    let _broker = sasl_setup.broker(&controllers, "two");
    eventually("the broker follows", async || {
        let observers = controllers.status(active).await?.observers;
        observers.iter().any(|observer| observer.id == 1).then_some(())
    })
    .await;

    let outsider = rejection_reason(&mut controllers, sasl_setup.caller(&dir, "shop", "three")).await;
    assert!(
        outsider.contains("User:shop is not authorized as a node of this cluster"),
        "{outsider}"
    );
    let wrong = rejection_reason(&mut controllers, sasl_setup.caller(&dir, "broker", "hunter2")).await;
    assert!(wrong.contains("Authentication failed"), "{wrong}");
    eventually("the controller tells of both", async || {
        let log = controllers.log(0);
        let is_logged = log.contains("User:shop is not authorized as a node")
            && log.contains("authentication of user broker failed");
        is_logged.then_some(())
    })
    .await;
    assert!(!controllers.log(0).contains("hunter2"));
}

#[tokio::test]
async fn nodes_authenticate_with_plain_and_others_are_rejected() {
    nodes_form_a_cluster(&PLAIN).await;
}

#[tokio::test]
async fn nodes_authenticate_with_scram_before_any_metadata_exists() {
    nodes_form_a_cluster(&SCRAM).await;
}

#[tokio::test]
async fn password_mismatch_is_logged_by_both_controllers() {
    let mut controllers = PLAIN.controllers();
    controllers.active().await;
    controllers.kill(1);
    controllers.kill(2);
    let dir = controllers.dir.path().to_owned();
    let other = PLAIN.settings(&dir, "controller", "hunter2", " user_controller=\"hunter2\"");
    controllers.set(&other.iter().map(String::as_str).collect::<Vec<_>>());
    controllers.run(2);
    eventually("each says so", async || {
        let is_reported = |index| {
            let log = controllers.log(index);
            log.contains("authentication or authorization with another controller failed")
                && log.contains("authentication of user controller failed")
        };
        (is_reported(0) && is_reported(2)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn broker_logs_a_wrong_password() {
    let controllers = PLAIN.controllers();
    controllers.active().await;
    let mut broker = PLAIN.broker(&controllers, "hunter2");
    let log = controllers.dir.path().join("broker.log");
    node_log::wait_for_line(&mut broker, &log, "Authentication failed").unwrap();
}
