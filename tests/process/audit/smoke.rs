//! Smoke tests of the audit log.

use super::fixture::wait_for_event;
use crate::authentication::fixture::connect;
use crate::shared_clusters::{SECURED, create_topic};

#[test]
fn the_audit_log_has_a_denied_deletion() {
    let cluster = &SECURED.get().cluster;
    create_topic(cluster, "audited");

    connect(cluster, "eve").delete_topics(&["audited"]).unwrap();

    let event = wait_for_event(cluster, "--kind admin --principal eve --resource audited");
    assert_eq!(event["status_detail"], "TOPIC_AUTHORIZATION_FAILED");
}
