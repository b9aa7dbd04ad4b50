//! Checks the ACL that each transaction request requires.

use anyhow::Result;
use tests::cluster::Cluster;
use tests::raw::Connection;
use tests::raw::transactions::TxnIdentity;
use tests::scenarios::transactions::TIMEOUT;
use tests::scenarios::transactions::acls::{ALL, CLUSTER, DENY, create_acls, verify};
use tests::wait;
use wire::ErrorCode;

/// Denies the anonymous user all operations on the cluster resource.
pub(super) fn deny_cluster_operations(cluster: &Cluster) -> Result<()> {
    create_acls(
        &mut Connection::open(&cluster.address(cluster.brokers()[0])?)?,
        &[(CLUSTER, ALL, DENY)],
    )?;
    cluster.brokers().into_iter().try_for_each(|id| {
        let connection = &mut Connection::open(&cluster.address(id)?)?;
        wait::until_equal(
            "a client that verifies",
            TIMEOUT,
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            || verify(connection, &TxnIdentity::named("any")),
        )
    })
}
