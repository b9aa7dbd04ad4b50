//! Smoke tests of feature levels.

use super::feature_levels;

#[test]
fn feature_level_is_validated_finalized_used_and_lowered() {
    feature_levels::upgrade_and_downgrade().unwrap();
}
