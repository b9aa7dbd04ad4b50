//! A controller that is stuck as a learner.
#![cfg(feature = "ci")]

use std::time::Duration;

use anyhow::ensure;
use harness::clients::millrace;
use harness::cluster::{Cluster, controller};
use harness::session::run;
use harness::{quorum, wait};

const TIMEOUT: Duration = Duration::from_secs(90);

#[test]
fn status_check_fails_until_a_stuck_learner_is_removed() {
    let mut cluster = Cluster::builder().controllers(3).start().unwrap();
    let (third, bootstrap) = (controller(3), cluster.bootstrap());
    let status = |cluster: &Cluster| quorum::status(&cluster.address(quorum::active_now(cluster)?)?);
    wait::until("all is well", TIMEOUT, || millrace(&bootstrap, "status --check")).unwrap();
    // The controller is a learner only briefly, and must be paused in that window.
    let catch = || {
        cluster.kill(third)?;
        cluster.wipe(third)?;
        let before = wait::until("a leader", TIMEOUT, || status(&cluster))?
            .voters
            .pop()
            .map(|voter| voter.directory);
        cluster.start(third)?;
        wait::until("its old vote is withdrawn", TIMEOUT, || {
            ensure!(status(&cluster)?.voters.pop().map(|voter| voter.directory) != before);
            Ok(())
        })?;
        cluster.pause(third)?;
        // Once it is reported unresponsive, no promotion is in flight.
        wait::until("it is missed", TIMEOUT, || {
            ensure!(millrace(&bootstrap, "status")?.contains("unresponsive"));
            Ok(())
        })?;
        ensure!(!status(&cluster)?.learners.is_empty());
        Ok(())
    };
    wait::until("it hangs without a vote", TIMEOUT, catch).unwrap();

    let first = cluster.address(controller(1)).unwrap();
    for line in [
        "status --check".to_owned(),
        format!("status --check --controllers {first}"),
    ] {
        run(&cluster, &line).expect_exit(1, "is not a voter until it has caught up");
    }
    run(&cluster, "controller remove 103").success();
    wait::until("all is well", TIMEOUT, || millrace(&bootstrap, "status --check")).unwrap();
}
