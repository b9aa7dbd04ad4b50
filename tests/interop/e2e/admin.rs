//! Admin operations take effect while the cluster runs.

use interop::scenarios::configs;
use tests::cluster::Cluster;

#[test]
fn dynamic_configs_apply_at_run_time() {
    let cluster = Cluster::builder().start().unwrap();
    configs::dynamic_topic_configs(&cluster).unwrap();
    tests::scenarios::configs::dynamic_broker_configs(&cluster).unwrap();
}
