//! Properties of the task assignor, over random sequences of joins and leaves.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::tasks::{TaskOffsets, task_ids, tasks_in_role};

#[derive(Clone, Debug, Default)]
struct Thread {
    process: String,
    tags: BTreeMap<String, String>,
    tasks: Tasks,
    offsets: TaskOffsets,
}

#[derive(Debug)]
struct Application {
    tasks: Vec<(TaskId, bool)>,
    threads: Vec<Thread>,
    standby_replicas: usize,
    warmup_replicas: usize,
    tags: Vec<String>,
}

impl Application {
    /// Has one stateful and one stateless subtopology with these numbers of tasks.
    fn new(stateful: i32, stateless: i32, standby_replicas: usize) -> Self {
        let of = |id, count, is_stateful| {
            let partitions: Vec<_> = (0..count).collect();
            task_ids(id, &partitions)
                .map(|task| (task, is_stateful))
                .collect::<Vec<_>>()
        };
        Self {
            tasks: [of("0", stateful, true), of("1", stateless, false)].concat(),
            threads: Vec::new(),
            standby_replicas,
            warmup_replicas: 2,
            tags: Vec::new(),
        }
    }

    fn start(&mut self, process: &str, zone: &str, threads: usize) {
        let thread = Thread {
            process: process.to_owned(),
            tags: [("zone".to_owned(), zone.to_owned())].into(),
            ..Thread::default()
        };
        self.threads.extend(vec![thread; threads]);
    }

    /// Runs the assignor as if all copies had caught up, or none. Returns true if the assignment changed.
    fn assign(&mut self, are_caught_up: bool) -> bool {
        let specs = self.threads.iter().map(|thread| MemberSpec {
            process: &thread.process,
            tags: &thread.tags,
            previous: &thread.tasks,
            running: thread.tasks.keys().collect(),
            offsets: &thread.offsets,
            caught_up: if are_caught_up {
                thread.tasks.keys().collect()
            } else {
                Default::default()
            },
            can_warm_up: true,
        });
        let config = AssignorConfig {
            standby_replicas: self.standby_replicas,
            warmup_replicas: self.warmup_replicas,
            rack_aware_tags: &self.tags,
        };
        let assigned = assign(self.tasks.clone(), &specs.collect::<Vec<_>>(), config);
        let has_changed = !self.threads.iter().map(|thread| &thread.tasks).eq(&assigned);
        self.threads
            .iter_mut()
            .zip(assigned)
            .for_each(|(thread, tasks)| thread.tasks = tasks);
        self.check_each_task();
        has_changed
    }

    fn check_each_task(&self) {
        for (task, is_stateful) in self.tasks.iter().filter(|_| !self.threads.is_empty()) {
            let holders = self
                .threads
                .iter()
                .filter_map(|thread| Some((&thread.process, *thread.tasks.get(task)?)));
            let count = |role| holders.clone().filter(|(_, held)| *held == role).count();
            let processes: BTreeSet<_> = self.threads.iter().map(|thread| &thread.process).collect();
            let free = processes.len() - 1 - count(TaskRole::Warmup);
            assert_eq!(count(TaskRole::Active), 1);
            assert_eq!(
                count(TaskRole::Standby),
                usize::from(*is_stateful) * self.standby_replicas.min(free)
            );
            assert_eq!(
                holders.clone().collect::<BTreeMap<_, _>>().len(),
                holders.count(),
                "twice in a process"
            );
        }
        assert!(self.counts(TaskRole::Warmup).iter().sum::<usize>() <= self.warmup_replicas);
    }

    fn counts(&self, role: TaskRole) -> Vec<usize> {
        self.threads
            .iter()
            .map(|thread| tasks_in_role(&thread.tasks, role).count())
            .collect()
    }

    fn active(&self) -> Vec<Vec<TaskId>> {
        let of = |thread: &Thread| tasks_in_role(&thread.tasks, TaskRole::Active).cloned().collect();
        self.threads.iter().map(of).collect()
    }
}

proptest! {
    #[test]
    fn warm_ups_end_in_a_balanced_assignment_that_stays(
        (stateful, stateless, standbys, warmups) in (1..20, 0..8, 0..3_usize, 0..4_usize),
        changes in prop::collection::vec((0..6, 0..4_usize), 1..10),
    ) {
        let mut app = Application { warmup_replicas: warmups, ..Application::new(stateful, stateless, standbys) };
        for (process, threads) in changes {
            let process = format!("p{process}");
            app.threads.retain(|thread| thread.process != process);
            app.start(&process, "a", threads);
            app.assign(false);
            for _ in 0..stateful {
                app.assign(true);
            }
            let (counts, active) = (app.counts(TaskRole::Active), app.active());
            prop_assert!(counts.iter().max().unwrap_or(&0) - counts.iter().min().unwrap_or(&0) <= 1, "{counts:?}");
            prop_assert_eq!(app.counts(TaskRole::Warmup).iter().sum::<usize>(), 0);
            app.assign(false);
            prop_assert_eq!(app.active(), active);
        }
    }
}

#[test]
fn stateful_tasks_move_only_after_their_warm_up_and_stateless_ones_at_once() {
    let mut app = Application::new(6, 2, 0);
    app.start("a", "a", 1);
    app.assign(false);
    app.start("b", "a", 1);
    app.assign(false);
    assert_eq!(
        (app.counts(TaskRole::Active), app.counts(TaskRole::Warmup)),
        (vec![8, 0], vec![0, 2])
    );
    assert!(!app.assign(false));
    app.assign(true);
    app.assign(true);
    assert_eq!(app.counts(TaskRole::Active), [4, 4]);

    let mut stateless = Application::new(0, 4, 0);
    stateless.start("a", "a", 1);
    stateless.assign(false);
    stateless.start("b", "a", 1);
    stateless.assign(false);
    assert_eq!(stateless.counts(TaskRole::Active), [2, 2]);
}

#[test]
fn the_standby_of_a_lost_task_takes_over() {
    let mut app = Application::new(9, 0, 1);
    ["a", "b", "c"]
        .into_iter()
        .for_each(|process| app.start(process, "a", 1));
    app.assign(false);
    assert!(
        app.counts(TaskRole::Standby)
            .iter()
            .all(|count| (2..=4).contains(count))
    );
    app.threads.remove(0);
    app.start("d", "a", 1);
    let before = app.threads.clone();
    app.assign(false);
    for (thread, active) in before.iter().zip(app.active()) {
        assert!(
            active.iter().all(|task| thread.tasks.contains_key(task)),
            "{thread:?} got {active:?}"
        );
    }
}

#[test]
fn few_tasks_spread_over_the_processes_and_not_only_over_the_threads() {
    let mut app = Application::new(0, 4, 0);
    app.start("a", "a", 4);
    app.assign(false);
    app.start("b", "a", 4);
    app.assign(false);
    assert_eq!(app.counts(TaskRole::Active)[4..].iter().sum::<usize>(), 2);
}

#[test]
fn restarted_members_get_the_tasks_whose_state_they_report() {
    let mut app = Application::new(2, 0, 0);
    ["a", "b"]
        .into_iter()
        .for_each(|process| app.start(process, "a", 1));
    let (first, second) = (app.tasks[0].0.clone(), app.tasks[1].0.clone());
    app.threads[0].offsets = [(first.clone(), 5), (second.clone(), 90)].into();
    app.threads[1].offsets = [(first.clone(), 70)].into();
    app.assign(false);
    assert_eq!(app.active(), [[second], [first]]);
}

#[test]
fn a_standby_is_in_another_zone_than_its_active_task() {
    let mut app = Application::new(8, 0, 1);
    for (process, zone) in [("a", "x"), ("b", "x"), ("c", "x"), ("d", "y")] {
        app.start(process, zone, 1);
    }
    app.assign(false);
    assert_eq!(app.counts(TaskRole::Standby)[3], 2);
    app.tags = vec!["zone".to_owned()];
    app.assign(false);
    assert_eq!(app.counts(TaskRole::Standby)[3], 6);
}
