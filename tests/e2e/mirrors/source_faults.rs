//! Sources that are lost, truncate a log, or create a topic again.

use tests::cluster::broker;
use tests::fixtures::mirrors::{
    builder, commit, committed, create_mirror, start_source, try_write, wait_for_output, write,
};
use tests::fixtures::session::run;

#[test]
fn a_forced_promotion_says_what_may_be_missing() {
    let (mut source, standby) = (start_source(builder(1)), builder(1).start().unwrap());
    commit(&source, "billing", 6);
    create_mirror(&source, &standby, "");

    source.kill(broker(1)).unwrap();

    wait_for_output(
        &standby,
        "mirror status m",
        "problem: orders-0: cannot fetch from the source",
    );
    run(&standby, "mirror promote m --timeout 1ms").expect_exit(1, "if the source is lost, use --force");
    let promoted = run(&standby, "mirror promote m --force").success();
    assert!(
        promoted.contains("orders-0: records from offset 10 on, written after 20"),
        "{promoted}"
    );
    assert_eq!(try_write(&standby, "orders", "ours"), (0, 10));
    assert_eq!(committed(&standby, "billing").0, 6);

    source.start_all().unwrap();
    write(&source, "orders", 10..12);
    let report = run(&standby, "mirror verify m").expect_exit(3, "");
    assert!(report.contains("orders-0"), "{report}");
}
