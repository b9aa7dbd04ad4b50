//! Tombstones, headers, copies, exports, ranges and several topics in `produce` and `consume`.
#![cfg(feature = "ci")]

use harness::cluster::Cluster;
use harness::session::{cluster_with_records, numbers, run, run_with_input};

/// Returns the lines that `consume` prints, sorted and joined by spaces.
#[track_caller]
fn sorted(cluster: &Cluster, options: &str) -> String {
    let out = run(cluster, &format!("consume {options} --timeout 60")).success();
    let mut lines = Vec::from_iter(out.lines());
    lines.sort_unstable();
    lines.join(" ")
}

#[test]
fn lines_get_keys_headers_and_tombstones_and_a_dry_run_only_checks_them() {
    let cluster = cluster_with_records(&[0]);
    run(
        &cluster,
        "topic create c --partitions 1 --config cleanup.policy=compact --config max.message.bytes=200",
    )
    .success();
    let produce = |options: &str, input: &str| run_with_input(&cluster, &format!("produce {options}"), input);

    let checked = produce("c -k a --dry-run", &numbers(0..100)).success();
    assert_eq!(
        checked,
        "would write 100 records, 290 bytes to 1 partition of c\n"
    );
    produce("c --dry-run", "x\n").expect_exit(1, "line 1 has none");
    produce("c -K : --dry-run", &format!("a:\nb:{:200}\n", "")).expect_exit(1, "line 2 has 271 bytes");
    produce("c --tombstone", "").expect_exit(2, "--key");
    produce("-t c -K : --tombstone -H h=1 -z lz4", "a:x:y\r\nb:\r\n").success();
    produce("c -K :", "c:\nnothing\nlater:\n")
        .expect_exit(1, "line 2 has no key separator; all earlier lines were sent");
    assert!(
        produce("c -k d --tombstone", "")
            .success()
            .starts_with("wrote 1 tombstone")
    );

    assert_eq!(
        sorted(&cluster, r"c -o start -e -f %k/%v/%h\n"),
        "a/x:y/h=1 b//h=1 c// d//"
    );
    let json = run(&cluster, "consume c --until end --json").success();
    assert!(
        json.lines()
            .map(|line| line.ends_with(r#""value":null}"#))
            .eq([false, true, false, true])
    );
}

#[test]
fn binary_records_survive_an_export_and_a_copy() {
    let cluster = cluster_with_records(&[0, 0]);
    run(&cluster, "topic create u --partitions 2").success();
    run_with_input(&cluster, "produce t -p 1 --raw", b"\0\x80\n").success();
    let odd = r#"{"key_base64":"/w==","value":null,"headers":[{"key":"h","value":""},{"key":"h"},{"key_base64":"gA==","value_base64":"gQ=="}]}"#;
    run_with_input(
        &cluster,
        "produce t -p 1 --from-json",
        format!("\u{feff}{odd}\r\n\r\n"),
    )
    .success();
    let export = |options| run(&cluster, &format!("consume {options} --until end --json")).success();
    let exported = export("t");
    assert!(exported.contains(r#""value_base64":"AIA=""#), "{exported}");

    run_with_input(&cluster, "produce u --dry-run", &exported).expect_exit(0, "use --from-json");
    run_with_input(
        &cluster,
        "produce u --from-json --keep-partition --keep-timestamp",
        &exported,
    )
    .success();
    assert_eq!(export("u"), exported.replace(r#""topic":"t""#, r#""topic":"u""#));

    assert!(
        run(&cluster, "produce t --copy-of t:1:0 --dry-run")
            .success()
            .ends_with("to t-1\n")
    );
    run(&cluster, "produce t --copy-of t:1:2").expect_exit(1, "there is no record at t:1:2");
    run(&cluster, "produce u --copy-of t:1:1 -p 0").success();
    let contents = |options| {
        let record: serde_json::Value = serde_json::from_str(&export(options)).unwrap();
        ["key_base64", "value", "headers"].map(|field| record[field].clone())
    };
    assert_eq!(contents("u -p 0"), contents("t -p 1 -o 1"));
}

#[test]
fn consume_reads_ranges_of_several_topics_and_a_group_commits_only_those() {
    let cluster = cluster_with_records(&[4]);
    run(&cluster, "topic create u --partitions 1 --config retention.ms=-1").success();
    let old = [1, 2].map(|day| format!("{{\"value\":\"day{day}\",\"timestamp\":{}}}\n", day * 86_400_000));
    run_with_input(&cluster, "produce u --from-json --keep-timestamp", old.concat()).success();
    run(&cluster, "produce u --value now").success();

    assert_eq!(sorted(&cluster, "t -o 1 --until 3"), "1 2");
    assert_eq!(sorted(&cluster, "t -o -1 --until 99"), "3");
    assert_eq!(sorted(&cluster, "u -o @1970-01-03 --until -1h"), "day2");
    assert_eq!(sorted(&cluster, "t,u t -o -1h -e"), "0 1 2 3 now");
    assert_eq!(sorted(&cluster, r"-t t -t u -o start -c 5 -f x\n"), "x x x x x");
    run(&cluster, "consume t -o 3 --until 1").expect_exit(2, "--until is before --offset");
    for protocol in ["classic", "consumer"] {
        let member = format!("t u -g {protocol} --group-protocol {protocol}");
        assert_eq!(sorted(&cluster, &format!("{member} --until 1")), "0 day1");
        assert_eq!(sorted(&cluster, &format!("{member} -n 5")), "1 2 3 day2 now");
    }
}
