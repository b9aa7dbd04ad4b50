//! The harness names the tools that are missing, and refuses those that a test has not declared.
#![cfg(feature = "ci")]

use harness::tools::declared::{Tool, assert_installed, missing_packages};
use harness::tools::kcat;

#[test]
fn all_missing_tools_are_named() {
    let missing = missing_packages("/nonexistent");
    for package in ["kcat", "maven", "chromium", "libssl-dev", "micromamba"] {
        assert!(
            missing.contains(&package.to_owned()),
            "no {package} in {missing:?}"
        );
    }
}

#[test]
#[should_panic(expected = r#"install ["maven"]"#)]
fn a_test_fails_for_the_missing_packages_of_its_own_tools() {
    assert_installed(&[Tool::Java], &["kcat".to_owned(), "maven".to_owned()]);
}

#[test]
#[should_panic(expected = "needs!(Kcat)")]
fn an_undeclared_tool_is_refused() {
    let test = std::thread::Builder::new().name("subject::test".to_owned());
    let refused = test
        .spawn(|| kcat::command(&"127.0.0.1:1".into()))
        .unwrap()
        .join();
    std::panic::resume_unwind(refused.unwrap_err());
}
