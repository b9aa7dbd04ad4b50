//! `millrace apply` and `export`, together with `user` and `quota`.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::cluster::Cluster;

fn start() -> Cluster {
    let builder = Cluster::builder().brokers(1).set("super.users", "User:ANONYMOUS");
    builder.authorizer().start().unwrap()
}

#[test]
fn an_export_recreates_the_cluster_and_only_prune_deletes() {
    let (source, target, dir) = (start(), start(), tempfile::tempdir().unwrap());
    let run = |cluster: &Cluster, line: &str| millrace(&cluster.bootstrap(), line).unwrap();
    let (password, file) = (dir.path().join("password"), dir.path().join("cluster.yaml"));
    std::fs::write(&password, "wonder\n").unwrap();
    for line in [
        "topic create orders --partitions 3 --config cleanup.policy=compact,delete",
        &format!("user set alice --password-file {}", password.display()),
        &format!(
            "user set bob --mechanism SCRAM-SHA-512 --iterations 5000 --password-file {}",
            password.display()
        ),
        "acl add --allow User:alice --consumer --topic orders* --group billing --from 10.0.0.0/8",
        "acl add --deny User:* --to alter --cluster",
        "quota set --user alice --default-client-id producer_byte_rate=1MiB request_percentage=12.5",
        "quota set --ip 10.1.2.3 connection_creation_rate=20",
    ] {
        run(&source, line);
    }
    let exported = run(&source, "export");
    for part in [
        "partitions: 3",
        "SCRAM-SHA-512: 5000",
        "topic: orders*",
        "producer_byte_rate: 1048576",
    ] {
        assert!(exported.contains(part), "{exported}");
    }
    std::fs::write(&file, &exported).unwrap();
    let apply = |options: &str| run(&target, &format!("apply -f {}{options}", file.display()));

    let empty = run(&target, "export");
    assert!(apply(" --dry-run").contains("+ topic orders"));
    assert_eq!(run(&target, "export"), empty);
    apply("");
    assert_eq!(run(&target, "export"), exported);
    assert_eq!(apply("").trim(), "no changes");

    std::fs::write(&file, &empty).unwrap();
    assert!(apply("").contains("only with --prune: - topic orders"));
    assert_eq!(run(&target, "export"), exported);
    apply(" --prune");
    assert_eq!(run(&target, "export"), empty);

    run(&source, "user delete alice");
    run(&source, "quota delete --ip 10.1.2.3");
    let (users, quotas) = (run(&source, "user list"), run(&source, "quota list"));
    assert!(users.contains("bob") && !users.contains("alice"), "{users}");
    assert!(
        quotas.contains("user alice, default client-id") && !quotas.contains("10.1.2.3"),
        "{quotas}"
    );
}

#[test]
fn a_change_that_the_cluster_rejects_fails_the_dry_run_and_prevents_all_others() {
    let cluster = start();
    let file = cluster.dir().join("cluster.yaml");
    let run = |line: &str| millrace(&cluster.bootstrap(), line);
    let apply = |options: &str| run(&format!("apply -f {}{options}", file.display()));
    std::fs::write(
        &file,
        "topics: [{name: audit}, {name: orders, replication-factor: 3}]",
    )
    .unwrap();

    for options in [" --dry-run", ""] {
        let error = format!("{:#}", apply(options).unwrap_err());
        assert!(
            error.contains("orders") && error.contains("none was made"),
            "{error}"
        );
    }
    assert!(!run("topic list").unwrap().contains("audit"));

    std::fs::write(&file, "topics: [{name: __consumer_offsets}]").unwrap();
    assert_eq!(apply("").unwrap().trim(), "no changes");
}
