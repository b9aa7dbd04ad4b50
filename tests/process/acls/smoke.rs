//! Smoke tests of ACLs.

use harness::session::run;
use harness::{TIMEOUT, wait};
use wire::ErrorCode;

use crate::authentication::fixture::connect;
use crate::shared_clusters::{SECURED, create_topic, write};

#[test]
fn an_acl_admits_only_its_principal() {
    let cluster = &SECURED.get().cluster;
    create_topic(cluster, "private");
    let mut ann = connect(cluster, "ann");
    assert_eq!(write(&mut ann, "private"), ErrorCode::TOPIC_AUTHORIZATION_FAILED);

    run(cluster, "acl add --allow User:ann --producer --topic private").success();

    wait::until_equal("ann may write", TIMEOUT, ErrorCode::NONE, || {
        Ok(write(&mut ann, "private"))
    })
    .unwrap();
    assert_eq!(
        write(&mut connect(cluster, "eve"), "private"),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
}
