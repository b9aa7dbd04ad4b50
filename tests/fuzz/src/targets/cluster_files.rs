//! The files of `millrace apply`. What `millrace export` writes for the same state must give that state again.

use cli_admin::cluster_file::{read, write};

use crate::input;

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for example in input::manual_examples("yaml") {
        if let Ok((spec, _)) = read(&example) {
            seeds.extend([write(&spec).into_bytes(), example.into_bytes()]);
        }
    }
    seeds
}

pub(super) fn parse(input: &[u8]) -> bool {
    let Ok((spec, _)) = read(&String::from_utf8_lossy(input)) else {
        return false;
    };
    let written = write(&spec);
    if !written.is_empty() {
        let (again, _) = read(&written).unwrap_or_else(|mistakes| panic!("{mistakes:?} in {written}"));
        assert_eq!(again.acls, spec.acls);
        assert_eq!(write(&again), written);
    }
    true
}
