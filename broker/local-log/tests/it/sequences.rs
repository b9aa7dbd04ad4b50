//! The guarantees that idempotent producers rely on.

use proptest::prelude::*;

use crate::support::sequences::{each_batch_is_stored_once, script};

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_batch_that_is_sent_again_is_stored_once(script in script()) {
        each_batch_is_stored_once(&script).map_err(TestCaseError::fail)?;
    }
}
