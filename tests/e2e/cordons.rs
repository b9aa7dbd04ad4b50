//! Cordons and the feature levels at which they count.

use std::time::Duration;

use tests::clients::millrace;
use tests::cluster::{Cluster, broker};
use tests::raw::Connection;
use tests::wait;
use wire::messages::DescribeLogDirsRequest;

#[test]
fn a_cordon_is_reported_only_once_it_affects_placement() {
    let builder = Cluster::builder().set("initial.feature.levels", "millrace.version=1");
    let mut cluster = builder.prepare().unwrap();
    cluster
        .configure(broker(1), &[("cordoned.log.dirs", "*")])
        .unwrap();
    cluster.start_all().unwrap();
    let bootstrap = cluster.bootstrap();
    let is_reported = || {
        let response = Connection::open(&bootstrap)?.call(5, &DescribeLogDirsRequest::default())?;
        Ok(response.results[0].is_cordoned)
    };
    assert!(!is_reported().unwrap());
    millrace(&bootstrap, "topic create before").unwrap();

    millrace(&bootstrap, "features upgrade").unwrap();

    let timeout = Duration::from_secs(60);
    wait::until_equal("the cordon", timeout, true, is_reported).unwrap();
    let is_placed = || Ok(millrace(&bootstrap, "topic create after --validate-only").is_ok());
    wait::until_equal("the placement", timeout, false, is_placed).unwrap();
}
