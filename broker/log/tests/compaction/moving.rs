//! A log is copied to another directory while it is used, and goes on there (L-1).

use std::path::Path;

use host::{Disk, SimDisk};
use ids::Offset;
use partition_log::{
    AppendOutcome, DirOwner, Glance, Log, LogCopy, LogDir, LogFault, PartitionDir, TopicPartition,
};

use crate::crashes::dirty;
use crate::laws::assert_says_the_same;
use crate::support::{self, NOW, TOPIC, append, host_on, publish_all, recovering};
use crate::table::*;

/// The directory that the log lies in, and another one.
fn directories(disk: &SimDisk) -> [LogDir; 2] {
    let owner = DirOwner {
        cluster_id: "a cluster".to_owned(),
        node_id: 1,
    };
    ["/logs", "/other"].map(|path| LogDir::open(&host_on(disk.clone()), Path::new(path), &owner).unwrap())
}

fn begun(disk: &SimDisk, to: &LogDir) -> Result<(PartitionDir, LogCopy), LogFault> {
    let place = to.begin_copy(&TopicPartition::parse("orders-0").unwrap())?;
    let copy = LogCopy::new(&host_on(disk.clone()), &place.path);
    Ok((place, copy))
}

fn completed(
    log: &mut Log,
    [from, to]: &mut [LogDir; 2],
    place: &PartitionDir,
    mut copy: LogCopy,
) -> Result<(), LogFault> {
    while !copy.advance(&log.view(), 500)?.has_caught_up {}
    let whole = log.complete_copy(&mut copy, TOPIC)?.unwrap();
    log.go_on_in(whole, Path::new("/other/orders-0"), || {
        let left = from.hand_over(to, place)?;
        from.remove(&left).or(Ok(()))
    })
}

#[test]
fn what_is_written_cleaned_and_cut_during_a_move_is_so_in_the_new_place() {
    let (disk, mut log, mut twin) = dirty();
    let (mut dirs, view) = (directories(&disk), log.view());
    let (place, mut copy) = begun(&disk, &dirs[1]).unwrap();
    let end = log.log_end();
    append(&mut log, &plain(&[("cut off", Some("1"))]));
    while !copy.advance(&view, 500).unwrap().has_caught_up {}
    log.truncate_to(end).unwrap();
    let last = filled(of_producer(9, 0), &[("instead", Some("something longer"))]);
    for log in [&mut log, &mut twin] {
        append(log, &last);
    }
    clean(&mut log, after(RETENTION_MS)).unwrap();
    let before = all_batches(&log);
    let cleaned_upto = log.cleaned_upto();

    completed(&mut log, &mut dirs, &place, copy).unwrap();

    assert_eq!(
        support::batches(&view, Offset(0)),
        before,
        "for those who read already, too"
    );
    assert_eq!(
        (log.cleaned_upto(), log.recovery_point()),
        (cleaned_upto, log.log_end())
    );
    assert!(!disk.exists(&support::dir()).unwrap());
    assert_eq!(append(&mut log, &last).outcome, AppendOutcome::Duplicate);
    for log in [&mut log, &mut twin] {
        append(log, &plain(&[("afterwards", Some("1"))]));
        seal(log);
    }
    clean(&mut log, after(2 * RETENTION_MS)).unwrap();
    assert_says_the_same(&log, &twin);
}

#[test]
fn an_end_at_any_change_of_a_move_leaves_the_log_in_one_place_or_a_whole_copy_that_says_so() {
    let mut found_in = Vec::new();
    for changes in 0.. {
        let (disk, mut log, twin) = dirty();
        let (mut dirs, host) = (directories(&disk), host_on(disk.clone()));
        disk.fail_after(changes);
        let moved =
            begun(&disk, &dirs[1]).and_then(|(place, copy)| completed(&mut log, &mut dirs, &place, copy));
        drop((moved, log, dirs));
        if disk.resume().is_none() {
            break;
        }
        disk.crash(changes.into());

        let dirs = directories(&disk);
        let logs: Vec<PartitionDir> = dirs.iter().flat_map(|dir| dir.partitions().unwrap()).collect();
        let mut copies = dirs[1].copies_on_the_move().unwrap();
        copies.retain(|copy| Glance::at(&host, &copy.path).topic == Some(TOPIC));
        assert!(
            logs.len() <= 1 && 0 < logs.len() + copies.len(),
            "{logs:?} {copies:?}"
        );
        for place in logs.iter().chain(&copies) {
            let (mut log, _) = Log::open(&host, &place.path, compacted(), recovering(0), NOW).unwrap();
            publish_all(&mut log);
            assert_says_the_same(&log, &twin);
        }
        found_in.push(logs.first().map(|log| log.path.starts_with("/other")));
    }
    assert!(
        found_in.contains(&Some(false)) && found_in.contains(&None),
        "{found_in:?}"
    );
}
