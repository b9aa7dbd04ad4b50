//! Tests of produce waiters.

use super::*;

#[test]
fn the_high_watermark_releases_waiters_in_offset_order() {
    let mut waiters = Waiters::default();
    waiters.add(WaiterId(1), Offset(20));
    waiters.add(WaiterId(2), Offset(10));
    waiters.add(WaiterId(3), Offset(21));

    assert_eq!(waiters.release(Offset(20)), [WaiterId(2), WaiterId(1)]);
    assert_eq!(waiters.release(Offset(20)), []);
    assert_eq!(waiters.drain(), [WaiterId(3)]);
}

#[test]
fn a_removed_waiter_is_not_released() {
    let mut waiters = Waiters::default();
    waiters.add(WaiterId(1), Offset(10));
    waiters.add(WaiterId(2), Offset(10));
    waiters.remove(WaiterId(1));
    waiters.remove(WaiterId(7));
    assert_eq!(waiters.release(Offset(10)), [WaiterId(2)]);
    assert!(waiters.is_empty());
}
