//! Tests of the migration between classic groups and consumer groups (G-40).

use coordinator_shard::WriteOutcome;

use super::consumer_clients::{Client, Kind, converge};
use super::consumer_fixture::{beat, compact, joining, pair, shard, shard_with};
use crate::testing::fixture::{Fixture, commit, join};
use crate::{GroupNotice, GroupType, JoinGroup, Record, Refusal, Request};

/// Starts a client, and runs all clients until the group is stable. No session timeout may be needed for that.
fn add(fixture: &mut Fixture, clients: &mut Vec<Client>, client: Client) {
    clients.push(client);
    assert!(converge(fixture, clients) < 20);
}

fn close_last(fixture: &mut Fixture, clients: &mut Vec<Client>) {
    clients.pop().unwrap().close(fixture);
    assert!(converge(fixture, clients) < 20);
}

fn classic_group(fixture: &mut Fixture, kind: Kind) -> Vec<Client> {
    let mut clients = vec![Client::new("x", kind)];
    add(fixture, &mut clients, Client::new("y", kind));
    clients
}

fn loads(clients: &[Client]) -> Vec<usize> {
    let mut loads: Vec<_> = clients.iter().map(|client| client.owned.len()).collect();
    loads.sort_unstable();
    loads
}

fn with_policy(allows_upgrade: bool, allows_downgrade: bool) -> Fixture {
    shard_with(|settings| {
        (settings.allows_upgrade, settings.allows_downgrade) = (allows_upgrade, allows_downgrade)
    })
}

#[test]
fn a_group_upgrades_and_downgrades_with_its_members_and_offsets() {
    for kind in [Kind::Eager, Kind::Cooperative] {
        let fixture = &mut shard();
        fixture.request(Request::Commit(commit(0, 7)));
        let clients = &mut classic_group(fixture, kind);

        add(fixture, clients, Client::new("a", Kind::Consumer));
        assert_eq!(loads(clients), [1, 1, 2]);
        assert_eq!(fixture.fail_over().summary(), ("Stable", 2, 3));
        assert!(
            !compact(&fixture.log)
                .iter()
                .any(|record| matches!(record, Record::Group { .. }))
        );

        close_last(fixture, clients);
        assert_eq!(loads(clients), [2, 2]);
        assert_eq!(
            (fixture.fail_over().state(), fixture.fail_over().fetch_offset(0)),
            ("Stable", Some(7))
        );
        assert!(
            !compact(&fixture.log)
                .iter()
                .any(|record| matches!(record, Record::Consumer { .. }))
        );
        let migrations = [GroupType::Consumer, GroupType::Classic].map(GroupNotice::Migrated);
        assert!(migrations.iter().all(|notice| fixture.notices.contains(notice)));
    }
}

#[test]
fn a_cooperative_member_keeps_the_partitions_that_stay_with_it() {
    let fixture = &mut shard();
    let clients = &mut classic_group(fixture, Kind::Cooperative);
    let before = clients.clone();

    add(fixture, clients, Client::new("a", Kind::Consumer));

    assert!(
        before
            .iter()
            .zip(clients)
            .all(|(before, after)| after.owned.is_subset(&before.owned))
    );
}

#[test]
fn a_static_member_changes_its_protocol_in_a_restart() {
    let restarted = |name, kind| {
        let mut client = Client::new(name, kind);
        client.instance = Some("i".into());
        client
    };
    let (fixture, clients) = (&mut shard(), &mut Vec::new());

    for (name, kind) in [
        ("x", Kind::Eager),
        ("a", Kind::Consumer),
        ("y", Kind::Cooperative),
    ] {
        clients.drain(..).for_each(|client: Client| client.close(fixture));
        add(fixture, clients, restarted(name, kind));
        assert_eq!(fixture.consumer_group().is_some(), kind == Kind::Consumer);
    }
}

#[test]
fn only_the_policies_upgrade_and_bidirectional_convert_a_group_with_members() {
    for (upgrade, downgrade) in [(true, true), (true, false), (false, true), (false, false)] {
        let fixture = &mut with_policy(upgrade, downgrade);
        classic_group(fixture, Kind::Eager);

        let is_rejected = matches!(fixture.call(joining("a")), Err(Refusal::UpgradeNotPossible(_)));

        assert_eq!(
            (is_rejected, fixture.consumer_group().is_some()),
            (!upgrade, upgrade)
        );
    }
}

#[test]
fn only_the_policies_downgrade_and_bidirectional_convert_a_group_back() {
    for (upgrade, downgrade) in [(true, true), (true, false), (false, true)] {
        let fixture = &mut with_policy(upgrade, downgrade);
        let clients = &mut vec![Client::new("a", Kind::Consumer)];
        add(fixture, clients, Client::new("x", Kind::Eager));

        clients.reverse();
        close_last(fixture, clients);

        assert_eq!(fixture.describe().is_some(), downgrade);
    }
}

#[test]
fn the_policy_disabled_changes_the_type_only_of_an_empty_group() {
    let fixture = &mut with_policy(false, false);
    fixture.call(joining("a")).unwrap();
    let rejected = fixture.send(Request::Join(join("x", "")));
    assert_eq!(fixture.join_error(rejected).0, Refusal::InconsistentProtocol);

    fixture.call(beat("a", -1)).unwrap();
    classic_group(fixture, Kind::Eager)
        .into_iter()
        .for_each(|client| client.close(fixture));
    assert_eq!(fixture.state(), "Empty");

    assert_eq!(fixture.progress(joining("a")), (2, Some(vec![0, 1, 2, 3])));
}

#[test]
fn a_classic_group_with_malformed_metadata_lives_on() {
    let mut fixture = shard();
    let member = fixture.stable_group("x");

    assert!(matches!(
        fixture.call(joining("a")),
        Err(Refusal::UpgradeNotPossible(_))
    ));
    assert_eq!(fixture.heartbeat(&member, 1), Ok(()));
}

#[test]
fn a_classic_group_above_the_size_limit_is_not_upgraded() {
    let fixture = &mut shard_with(|settings| settings.members_max = 1);
    classic_group(fixture, Kind::Eager);

    assert!(matches!(
        fixture.call(joining("a")),
        Err(Refusal::UpgradeNotPossible(_))
    ));
}

/// Nothing would downgrade the group again, because it never gets a member with the consumer protocol.
#[test]
fn a_join_for_which_there_is_no_room_does_not_upgrade_the_group() {
    let fixture = &mut shard_with(|settings| settings.members_max = 2);
    classic_group(fixture, Kind::Eager);

    assert_eq!(fixture.call(joining("a")), Err(Refusal::ConsumerGroupFull));
    assert_eq!(fixture.state(), "Stable");
}

#[test]
fn a_consumer_group_rejects_other_protocol_types_and_malformed_subscriptions() {
    let mut fixture = pair();
    let connect = JoinGroup {
        protocol_type: "connect".to_owned(),
        ..join("x", "")
    };

    let (first, second) = (fixture.send(Request::Join(connect)), fixture.join_member("x").0);

    assert_eq!(
        [first, second].map(|to| fixture.join_error(to).0),
        [Refusal::InconsistentProtocol; 2]
    );
}

#[test]
fn leave_group_removes_a_member_that_classic_heartbeats_do_not_find() {
    let mut fixture = pair();

    assert_eq!(fixture.heartbeat("a", 3), Err(Refusal::UnknownMember));
    assert_eq!(fixture.leave(&["a", "c"]), [Ok(()), Err(Refusal::UnknownMember)]);
    assert_eq!(fixture.summary(), ("Reconciling", 4, 1));
}

#[test]
fn a_classic_member_that_does_not_sync_is_removed_at_its_rebalance_timeout() {
    let mut fixture = pair();
    let request = Client::new("x", Kind::Eager).classic_join(&fixture.shard.services.image);
    fixture.request(Request::Join(JoinGroup {
        member: "x".into(),
        rebalance_timeout_ms: 10_000,
        ..request
    }));

    fixture.advance(9);
    assert_eq!(fixture.heartbeat("x", 4), Ok(()));
    fixture.advance(1);
    assert_eq!(fixture.heartbeat("x", 4), Err(Refusal::UnknownMember));
}

#[test]
fn a_member_that_was_fenced_before_a_downgrade_must_rejoin() {
    let fixture = &mut shard();
    let clients = &mut classic_group(fixture, Kind::Eager);
    let (epoch, _) = fixture.progress(joining("a"));

    assert!(converge(fixture, clients) > 40);

    assert_eq!(fixture.state(), "Stable");
    assert_eq!(fixture.call(beat("a", epoch)), Err(Refusal::UnknownMember));
}

#[test]
fn a_static_member_that_was_fenced_before_a_downgrade_can_rejoin_after_a_failover() {
    let fixture = &mut shard();
    let clients = &mut classic_group(fixture, Kind::Eager);
    fixture.call(joining("a").instance("one")).unwrap();
    // The failover comes before the rebalance that rewrites the classic group's record.
    while !fixture.log.iter().any(is_downgrade_with_three_members) {
        fixture.advance(1);
        fixture.commit_writes();
        for client in clients.iter_mut() {
            client.poll(fixture);
        }
    }
    let downgrade = fixture
        .log
        .iter()
        .position(is_downgrade_with_three_members)
        .unwrap();

    let mut loaded = fixture.load(&fixture.log[..=downgrade]);

    assert!(loaded.call(joining("a").instance("one")).is_ok());
}

fn is_downgrade_with_three_members(record: &Record) -> bool {
    matches!(record, Record::Group { value: Some(value), .. } if value.members.len() == 3)
}

/// A classic group is dropped if its first write times out. That record may still be committed, and would then make a
/// new coordinator load the group as classic.
#[test]
fn a_new_consumer_group_deletes_a_classic_record_whose_write_timed_out() {
    for is_committed_before_join in [false, true] {
        let mut fixture = shard();
        fixture.send(Request::Join(join("x", "")));
        fixture.complete_write(0, WriteOutcome::TimedOut);
        if is_committed_before_join {
            fixture.commit_writes();
        }

        fixture.call(joining("a")).unwrap();

        assert_eq!(fixture.fail_over().progress(beat("a", 2)), (2, None));
    }
}
