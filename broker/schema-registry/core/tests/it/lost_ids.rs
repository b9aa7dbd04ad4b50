//! IDs after the topic may have lost records.

use schema_registry::HighestIds;
use serde_json::json;

use super::{Fixture, SERVER, record};

impl Fixture {
    /// Returns true if the leader had anything to record.
    fn notice(&mut self, events: &[&str], seen: &HighestIds, seconds_later: i64) -> bool {
        let events = Vec::from_iter(events.iter().map(ToString::to_string));
        let now = SERVER.wall_time_ms + seconds_later * 1_000;
        let records = self.registry.records_after_loss(&events, seen, now);
        let is_recorded = !records.is_empty();
        records.into_iter().for_each(|record| self.append(record));
        is_recorded
    }
}

#[test]
fn each_event_skips_a_range_once_and_in_every_context() {
    let mut it = Fixture::default();
    let none = HighestIds::default();
    it.register("s", &record("a"));
    assert!(!it.notice(&[], &none, 0));

    assert!(it.notice(&["election"], &none, 0));

    let mut it = it.compacted();
    assert!(!it.notice(&["election"], &none, 1));
    assert_eq!(it.register("t", &record("a")), 1);
    assert_eq!(it.register("t", &record("a b?")), 63_000_001);
    assert_eq!(it.register(":.unknown:s", &record("a")), 63_000_001);
    assert_eq!(it.call("GET /contexts"), json!([".", ".unknown"]));
}

#[test]
fn two_skips_from_the_same_records_give_different_ids() {
    let mut first = Fixture::default();
    let none = HighestIds::default();
    first.append_version("s", &json!({ "id": 900_000_000, "schema": "\"int\"" }));
    let mut second = first.compacted();

    first.notice(&["rollback"], &none, 0);
    second.notice(&["rollback"], &none, 60);

    assert_eq!(first.register("t", &record("a")), 900_100_001);
    assert_eq!(second.register("t", &record("b")), 900_160_001);
}

#[test]
fn an_empty_topic_waits_for_an_import_if_the_broker_has_seen_ids() {
    let mut lost = Fixture::default();
    lost.register("s", &record("a"));
    let export = lost.export();
    lost.append_version("later", &json!({ "id": 70_000_000, "schema": "\"int\"" }));
    let seen = HighestIds::parse(lost.registry.highest_ids.render().as_bytes()).unwrap();
    let mut it = Fixture::default();

    assert!(it.notice(&[], &seen, 0));

    assert!(!it.notice(&[], &seen, 1));
    assert_eq!(it.register("s", &record("b")), 42205);
    assert_eq!(it.send("POST /millrace/records", &export)["schemas"], 1);
    assert_eq!(
        [it.register("s", &record("a")), it.register("t", &record("b"))],
        [1, 42205]
    );
    assert_eq!(
        it.call("POST /millrace/skip-ids?onlyIfWaiting=true")["next_id"],
        70_100_001
    );
    assert_eq!(
        it.call("POST /millrace/skip-ids?onlyIfWaiting=true")["skipped"],
        false
    );
    assert_eq!(it.register("t", &record("b")), 70_100_001);
}

#[test]
fn a_skip_is_exported_and_never_uses_up_the_ids() {
    let mut it = Fixture::default();
    assert_eq!(it.error("POST /millrace/skip-ids?above=2147483000"), 42205);
    assert_eq!(
        it.call("POST /millrace/skip-ids?dryRun=true")["next_id"],
        63_000_001
    );
    assert_eq!(it.log.len(), 0);
    it.call("POST /millrace/skip-ids?above=80000000");

    let mut imported = Fixture::default();
    imported.send("POST /millrace/records", &it.export());

    assert_eq!(imported.register(":.eu:s", &record("a")), 80_100_001);
}
