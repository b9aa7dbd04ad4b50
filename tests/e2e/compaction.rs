//! Compacted topics and the log cleaner.

use tests::scenarios::compaction::topics;

#[test]
fn offset_commits_survive_compaction() {
    topics::commits_are_compacted().unwrap();
}
