//! Properties files, read as the configuration of a broker, a controller and a client, and as Kafka's `server.properties`.

use config::{
    BrokerSettings, ClientSettings, ConfigSources, ControllerSettings, NodeConfig, ObjectStoreSettings, Role,
    import_kafka_config, render_reference_page, startup_warnings,
};

use crate::input;

const BROKER: &str = "process.roles=broker\nnode.id=1\nlog.dirs=/data\nlisteners=PLAINTEXT://localhost:9092\n\
    controller.listener.names=CONTROLLER\ncontroller.quorum.voters=100@localhost:9093\n";
const CONTROLLER: &str = "process.roles=controller\nnode.id=100\nlog.dirs=/data\nlisteners=CONTROLLER://localhost:9093\n\
    controller.listener.names=CONTROLLER\ncontroller.quorum.voters=100@localhost:9093\n";

/// Has a seed for each key of the reference page and each example of the manual.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let page = render_reference_page();
    let keys = page
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
    let mut additions: Vec<String> = keys.map(|(key, _)| format!("{key}=1000\n")).collect();
    additions.extend(input::manual_examples("properties"));
    let mut seeds = Vec::new();
    for addition in additions {
        seeds.extend([BROKER, CONTROLLER, ""].map(|base| format!("{base}{addition}").into_bytes()));
    }
    seeds
}

pub(super) fn parse(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let is_client = ClientSettings::parse(&text).is_ok();
    drop(import_kafka_config(
        &text,
        ConfigSources::without_files(&[]),
        None,
    ));
    let Ok(config) = NodeConfig::resolve(Some(&text), &[], &[]) else {
        return is_client;
    };
    drop(startup_warnings(&config));
    drop(ObjectStoreSettings::from_config(&config));
    match config.role() {
        Role::Broker => {
            let _ = BrokerSettings::from_config(&config);
        }
        Role::Controller => {
            let _ = ControllerSettings::from_config(&config);
        }
    }
    true
}
