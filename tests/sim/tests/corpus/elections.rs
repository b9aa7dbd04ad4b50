//! Restarts and elections.

use sim::assertions::assert_reaches;
use sim::coverage::Mark;
use sim::pattern::Pattern;
use sim::plan::FaultKind;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// A broker that lost power but no data was counted as electable, and the only other candidate got an empty disk, which
/// left no leader. A controller treats every unclean shutdown alike, so fault injection must avoid this.
#[test]
fn broker_back_from_a_power_loss_is_not_relied_on_to_lead() {
    assert_reaches(
        "269 --topology 1+3 --features witnesses --script power-loss@3000+2000/101,wipe@5050+500/102",
        Pattern::of(PowerLost)
            .during(SyncsEveryBatch)
            .then(WipeAttempted)
            .on_another_broker()
            .during(AnotherBrokerKilled),
    );
}

/// A broker with a full disk may exit, which a controller sees as a kill, while another broker gets an empty disk.
#[test]
fn broker_that_exits_on_a_full_disk_is_not_relied_on_to_lead() {
    assert_reaches(
        "269 --topology 1+3 --features witnesses \
         --script full-disk@3000+3000/101,clean-stop@3200+100/101,wipe@5500+500/102",
        Pattern::of(Failed)
            .during(DiskWithoutSpace)
            .then(WipeAttempted)
            .on_another_broker()
            .during(AnotherBrokerKilled),
    );
}

/// Two disks of one broker were full. When the first had space again, the simulator wiped another broker, and the first one then
/// exited uncleanly. With both replicas out of the ELR, only an unclean election can choose a leader.
#[test]
fn no_disk_is_wiped_while_another_broker_has_one_of_two_disk_faults_left() {
    assert_reaches(
        "1341 --topology 1+3 --features directories,witnesses \
         --script full-disk@3000+500/101,full-disk@3100+2000/101,wipe@4000+500/102",
        Pattern::of(SpaceFreed)
            .during(DiskWithoutSpace)
            .then(WipeAttempted)
            .on_another_broker()
            .during(AnotherBrokerMayExit),
    );
}

/// Regression: a second graceful shutdown before registration removed the clean shutdown marker, so the broker counted
/// as killed, and with the other disk wiped no replica could lead.
#[test]
fn shutdown_before_registration_keeps_the_clean_shutdown_marker() {
    assert_reaches(
        "71 --topology 1+1 --features witnesses \
         --script clean-stop@3000+100,crash@3300+4000/controller,clean-stop@6500+100",
        Pattern::of(Stopped)
            .unless(Unregistered)
            .then(Stopped)
            .during(Unregistered)
            .without(Registered)
            .then(ElectedAsEligible),
    );
}

/// Regression: a broker shut down before learning its epoch, and its registration committed afterward. The next process
/// counted as unclean, and with the other disk wiped no replica could lead. A registration now lists the incarnations
/// that never served.
#[test]
fn registration_committed_after_shutdown_does_not_count_as_unclean() {
    assert_reaches(
        "71 --topology 1+1 --features witnesses \
         --script clean-stop@3000+100,busy-controller@3300+2000,clean-stop@5200+100",
        Pattern::of(Stopped)
            .during(Unregistered)
            .then(Registered)
            .without(Started)
            .then(ElectedAsEligible),
    );
}

/// Regression: raising `min.insync.replicas` while the last ISR member was shut down cleared the ELR, so no replica
/// could lead although nothing was lost.
#[test]
fn changing_min_isr_while_leaderless_keeps_an_electable_replica() {
    assert_reaches(
        "401 --topology 1+2 --features witnesses \
         --script crash@2500+4000/102,clean-stop@4500+100/101,alter-configs@4800+100,alter-configs@4900+100",
        Pattern::of(MinIsrRaised)
            .during(WithoutLeader)
            .then(ElectedAsEligible),
    );
}

/// A broker without a log directory joined the ISR of a new partition, and became its only member before it exited.
#[test]
fn a_topic_created_while_a_broker_has_no_log_directory_gets_a_leader() {
    assert_reaches(
        "188 --topology 1+3 --features witnesses \
         --script delete-topic@3000+500,slow-disk@3200+2000/101,broken-disk@3400+2000/101",
        Pattern::of(CreatedOnBrokerWithoutDirectory),
    );
}

/// The invariant took the fencing of a broker that had failed during its wait for the lease for a graceful restart.
#[test]
fn a_failure_during_the_wait_for_a_lease_is_not_a_graceful_restart() {
    assert_reaches(
        "541 --topology 1+3 --features witnesses,leases \
         --script crash@3000+5000/102,clean-stop@5000+100/101,broken-disk@5500+2000/101",
        Pattern::of(Mark::RestartLeaseDenied)
            .then(Failed)
            .without(Started)
            .without(Mark::CleanShutdown),
    );
}

/// Cancelling the reassignment of a leaderless partition elected its first replica, although another had more records.
#[test]
fn a_cancelled_reassignment_elects_the_best_log() {
    assert_reaches(
        "88 --topology 1+5 --only lose-in-sync --features witnesses \
         --script crash-all@3000+5000,reassign@4600+300",
        Pattern::of(CancelledWithoutLeader).then(ElectedByItsLog),
    );
}

/// The election of the last known leader counted as unclean, so that a shorter log later won against an emptied one.
#[test]
fn an_emptied_log_wins_after_all_brokers_have_crashed() {
    assert_reaches(
        "361 --topology 1+3 --with tiering --features witnesses \
         --script crash@2500+10000/103,clean-stop@4500+100/102,cut-brokers@4600+6000/102,\
         cut-brokers@4600+6000/102,cut-brokers@4600+6000/101,crash-all@9500+500/101",
        Pattern::of(FaultKind::CrashAll)
            .then(ElectedByItsLog)
            .during(Emptied)
            .during(AnotherLogShorter),
    );
}

/// A log that retention had emptied reported no leader epoch, and lost an election against a shorter log.
#[test]
fn an_emptied_log_wins_an_election_against_a_shorter_log() {
    assert_reaches(
        "361 --topology 1+3 --with tiering --features witnesses \
         --script crash@2500+10000/103,clean-stop@4500+100/102,cut-brokers@4600+6000/102,\
         cut-brokers@4600+6000/102,cut-brokers@4600+6000/101,crash-all@9500+500/101",
        Pattern::of(ElectedByItsLog)
            .during(Emptied)
            .during(AnotherLogShorter),
    );
}

/// A log that retention had emptied lost its leader epoch in a restart, and then an election to uncommitted records.
#[test]
fn an_emptied_log_keeps_its_epoch_through_a_restart() {
    assert_reaches(
        "361 --topology 1+3 --with tiering --features witnesses \
         --script crash@2500+10000/103,clean-stop@4500+100/102,cut-brokers@4600+6000/102,\
         cut-brokers@4600+6000/102,cut-brokers@4600+6000/101,crash-all@9500+500/101",
        Pattern::of(Opened)
            .during(Emptied)
            .then(ElectedByItsLog)
            .during(Emptied)
            .without(Started),
    );
}

/// No simulated operator asked for the election that a partition needs after it loses its only in-sync disk.
#[test]
fn a_partition_that_lost_its_only_in_sync_disk_gets_an_unclean_election() {
    assert_reaches(
        "20132069 --features base,mirror,streams-groups,crash-all",
        Pattern::of(UncleanElectionRequested).then(ElectedByItsLog),
    );
}

/// The invariant preferred a divergent log of a later epoch to one that continued the last leader's.
#[test]
fn a_log_that_continues_the_last_leaders_wins_against_a_later_epoch() {
    assert_reaches(
        "1957801584 --features base,acks-one,balancer,fast-fencing,librdkafka",
        Pattern::of(FaultKind::LoseCheckpoints)
            .then(ElectedByItsLog)
            .during(AnotherLogShorter),
    );
}
