//! Checks that `src/v1.rs` matches `proto/*.proto`. The file is checked in, because the generator takes longer to build
//! than all its users.

use std::path::Path;

#[test]
fn the_generated_code_matches_the_proto_files() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let contracts = package.join("proto");
    let files = [
        "common", "metadata", "session", "admin", "quorum", "rollback", "restore", "restart", "node",
    ]
    .map(|name| format!("{name}.proto"));
    let made = tempfile::tempdir().unwrap();
    tonic_prost_build::configure()
        .bytes(".")
        .out_dir(made.path())
        .compile_fds(protox::compile(&files, [&contracts]).unwrap())
        .unwrap();
    let made = std::fs::read_to_string(made.path().join("millrace.v1.rs")).unwrap();
    let kept = package.join("src/v1.rs");
    if std::fs::read_to_string(&kept).unwrap_or_default() != made {
        std::fs::write(&kept, made).unwrap();
        panic!(
            "the contracts have changed: proto/grpc/src/v1.rs was regenerated; commit it together with the .proto files"
        );
    }
}
