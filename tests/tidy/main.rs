//! The house rules as a test: `cargo tidy`.
//!
//! Each rule is a function from the source tree to its complaints, and each has a twin test that plants a
//! violation, so that a rule can never quietly stop looking. A rule only reads text: it must never build,
//! run or change what it judges.

mod circles;
mod imports;
mod lengths;
mod links;
mod modules;
mod purity;
mod rules;
mod source;
mod words;

use source::Tree;

/// Fails with every complaint of a rule, one a line.
fn holds(complaints: Vec<String>) {
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

#[test]
fn each_package_imports_only_what_the_design_allows() {
    holds(imports::outside_the_table(&Tree::of_this_workspace()));
}

#[test]
fn an_import_outside_the_table_is_caught() {
    let tree = Tree::planted(
        "broker/core/Cargo.toml",
        "[dependencies]\nwire.workspace = true\n",
    );
    assert_eq!(imports::outside_the_table(&tree).len(), 1);
    let dev_only = Tree::planted(
        "broker/core/Cargo.toml",
        "[dev-dependencies]\nwire.workspace = true\n",
    );
    assert_eq!(imports::outside_the_table(&dev_only).len(), 0);
    let unknown = Tree::planted(
        "libs/new/Cargo.toml",
        "[package]\nname = \"new\"\n[dependencies]\n",
    );
    assert_eq!(imports::outside_the_table(&unknown).len(), 1);
}

#[test]
fn files_of_a_crate_import_each_other_in_no_circle() {
    holds(circles::among_files(&Tree::of_this_workspace()));
}

#[test]
fn a_circle_is_caught_however_the_import_is_written() {
    let root = ("broker/log/src/lib.rs", "mod a;\nmod b;\npub use b::B;\n");
    let b = ("broker/log/src/b.rs", "use super::a::A;\npub struct B(A);\n");
    for a in [
        "use crate::b::B;\npub struct A(Vec<B>);\n",
        "use super::{b::{self, C}, x};\npub struct A(Vec<b::B>);\n",
        "use crate::B as Other;\npub struct A(Vec<Other>);\n",
        "pub struct A(Vec<crate::b::B>);\n",
        "use super::b;\npub struct A(Vec<b::B>);\n",
        "use super::b::*;\npub struct A(Vec<B>);\n",
    ] {
        let tree = Tree::planted_together(&[root, ("broker/log/src/a.rs", a), b]);
        assert_eq!(circles::among_files(&tree).len(), 1, "{a}");
    }
    let above_its_parts = [
        ("deploy/src/main.rs", "mod up;\nfn main() { up::run() }\n"),
        (
            "deploy/src/up/mod.rs",
            "mod stop;\npub struct Up;\npub fn run() { stop::stop(&Up) }\n",
        ),
        (
            "deploy/src/up/stop.rs",
            "use super::Up;\npub fn stop(up: &Up) {}\n",
        ),
    ];
    assert_eq!(
        circles::among_files(&Tree::planted_together(&above_its_parts)).len(),
        1
    );
}

#[test]
fn a_circle_of_rooms_is_caught() {
    let tree = Tree::planted_together(&[
        ("controller/core/src/lib.rs", "mod topics;\nmod leaders;\n"),
        ("controller/core/src/topics/mod.rs", "pub mod a;\npub mod b;\n"),
        ("controller/core/src/topics/a.rs", "use crate::leaders::c::C;\n"),
        ("controller/core/src/topics/b.rs", "pub struct B;\n"),
        ("controller/core/src/leaders/mod.rs", "pub mod c;\n"),
        (
            "controller/core/src/leaders/c.rs",
            "use crate::topics::b::B;\npub struct C(B);\n",
        ),
    ]);
    assert_eq!(circles::among_files(&tree).len(), 1);
}

#[test]
fn files_that_only_hand_names_on_or_test_make_no_circle() {
    let tree = Tree::planted_together(&[
        (
            "broker/log/src/lib.rs",
            "mod a;\nmod b;\npub use a::A;\npub use b::B;\n",
        ),
        (
            "broker/log/src/a.rs",
            "pub struct A;\n#[cfg(test)]\nmod tests {\n    use crate::B;\n}\n",
        ),
        ("broker/log/src/b.rs", "use crate::A;\npub struct B(A);\n"),
    ]);
    assert_eq!(circles::among_files(&tree), Vec::<String>::new());
}

#[test]
fn the_command_knows_nodes_only_from_outside() {
    holds(imports::nodes_outside_their_programs(&Tree::of_this_workspace()));
    let inside = "//! x\nuse broker::run;\n";
    let planted = |path| imports::nodes_outside_their_programs(&Tree::planted(path, inside)).len();
    assert_eq!(planted("deploy/src/up/nodes.rs"), 1);
    assert_eq!(planted("deploy/src/bin/millrace-broker.rs"), 0);
}

#[test]
fn protobuf_stays_where_the_contract_is() {
    holds(imports::protobuf_outside_its_crates(&Tree::of_this_workspace()));
}

#[test]
fn protobuf_in_a_handler_is_caught() {
    let tree = Tree::planted("broker/src/handlers.rs", "//! x\nuse prost::Message;\n");
    assert_eq!(imports::protobuf_outside_its_crates(&tree).len(), 1);
}

#[test]
fn pure_crates_have_no_clock_entropy_io_thread_or_unordered_map() {
    holds(purity::impure_names(&Tree::of_this_workspace()));
}

#[test]
fn an_impure_name_is_caught() {
    for planted in [
        "use std::collections::HashMap;",
        "fn now() { let _ = std::time::Instant::now(); }",
        "struct Load(f64);",
        "async fn wait() {}",
        "use tokio::sync::mpsc;",
    ] {
        let tree = Tree::planted("controller/core/src/lib.rs", &format!("//! x\n{planted}\n"));
        assert_eq!(purity::impure_names(&tree).len(), 1, "{planted}");
    }
    let harmless = "//! x\n// a HashMap would be wrong here\nconst WHY: &str = \"HashMap\";\n";
    assert_eq!(
        purity::impure_names(&Tree::planted("controller/core/src/lib.rs", harmless)).len(),
        0
    );
}

#[test]
fn async_stays_in_the_shells() {
    holds(purity::async_outside_shells(&Tree::of_this_workspace()));
}

#[test]
fn async_in_the_log_is_caught() {
    let tree = Tree::planted("broker/log/src/segment.rs", "//! x\nasync fn append() {}\n");
    assert_eq!(purity::async_outside_shells(&tree).len(), 1);
}

#[test]
fn only_host_names_the_file_system_and_the_clocks() {
    holds(purity::machine_outside_host(&Tree::of_this_workspace()));
}

#[test]
fn a_clock_or_a_file_outside_host_is_caught() {
    for planted in [
        "use std::fs::File;",
        "let t = Instant::now();",
        "let t = SystemTime::now();",
        "tokio::fs::read(p)",
    ] {
        let tree = Tree::planted("broker/src/lanes.rs", &format!("//! x\nfn f() {{ {planted} }}\n"));
        assert_eq!(purity::machine_outside_host(&tree).len(), 1, "{planted}");
    }
    let in_a_test = "//! x\n#[cfg(test)]\nmod tests {\n    use std::fs::File;\n}\n";
    assert_eq!(
        purity::machine_outside_host(&Tree::planted("broker/src/lanes.rs", in_a_test)).len(),
        0
    );
}

#[test]
fn files_and_functions_stay_short() {
    holds(lengths::past_the_ratchet(
        &Tree::of_this_workspace(),
        lengths::KNOWN,
    ));
}

#[test]
fn a_long_file_or_function_is_caught() {
    let long_file = format!("//! x\n{}", "const X: u8 = 1;\n".repeat(lengths::FILE_LINES_MAX));
    assert_eq!(
        lengths::past_the_ratchet(&Tree::planted("broker/src/a.rs", &long_file), &[]).len(),
        1
    );
    let long_function = format!(
        "//! x\nfn f() {{\n{}}}\n",
        "    g();\n".repeat(lengths::FUNCTION_LINES_MAX)
    );
    assert_eq!(
        lengths::past_the_ratchet(&Tree::planted("broker/src/a.rs", &long_function), &[]).len(),
        1
    );
}

#[test]
fn the_exception_list_only_shrinks() {
    let lines = lengths::FUNCTION_LINES_MAX + 10;
    let text = format!("//! x\nfn f() {{\n{}}}\n", "    g();\n".repeat(lines - 2));
    let tree = Tree::planted("broker/src/a.rs", &text);
    assert_eq!(
        lengths::past_the_ratchet(&tree, &[("broker/src/a.rs f", lines)]).len(),
        0
    );
    assert_eq!(
        lengths::past_the_ratchet(&tree, &[("broker/src/a.rs f", lines - 1)]).len(),
        1,
        "it grew"
    );
    assert_eq!(
        lengths::past_the_ratchet(&tree, &[("broker/src/a.rs f", lines + 1)]).len(),
        1,
        "it shrank"
    );
    let gone = [("broker/src/a.rs f", lines), ("broker/src/a.rs g", 90)];
    assert_eq!(
        lengths::past_the_ratchet(&tree, &gone).len(),
        1,
        "an entry without a function"
    );
}

#[test]
fn every_module_says_what_it_is_for() {
    holds(words::modules_without_a_header(&Tree::of_this_workspace()));
}

#[test]
fn a_module_without_a_header_is_caught() {
    assert_eq!(
        words::modules_without_a_header(&Tree::planted("host/src/a.rs", "use std::fs;\n")).len(),
        1
    );
}

/// Without this variable, proptest picks a random seed and a test can fail on an unchanged tree.
#[test]
fn property_tests_run_with_a_fixed_seed() {
    let seed = std::env::var("PROPTEST_RNG_SEED").expect("`.cargo/config.toml` sets it");
    assert!(seed.parse::<u64>().is_ok(), "proptest ignores the seed {seed:?}");
}

#[test]
fn every_library_denies_unwrap() {
    holds(words::libraries_that_may_unwrap(&Tree::of_this_workspace()));
    let tree = Tree::planted("broker/src/lib.rs", "//! x\n");
    assert_eq!(words::libraries_that_may_unwrap(&tree).len(), 1);
}

#[test]
fn no_test_sleeps_or_is_ignored() {
    holds(words::sleeps_and_ignored_tests(&Tree::of_this_workspace()));
}

#[test]
fn a_sleeping_or_ignored_test_is_caught() {
    let sleeping = "//! x\nfn wait() { std::thread::sleep(d); }\n";
    assert_eq!(
        words::sleeps_and_ignored_tests(&Tree::planted("tests/e2e/a.rs", sleeping)).len(),
        1
    );
    let ignored = "//! x\n#[cfg(test)]\nmod tests {\n    #[test]\n    #[ignore]\n    fn f() {}\n}\n";
    assert_eq!(
        words::sleeps_and_ignored_tests(&Tree::planted("broker/src/a.rs", ignored)).len(),
        1
    );
    let asleep = "//! x\n#[cfg(test)]\nmod tests {\n    fn f() { tokio::time::sleep(d); }\n}\n";
    assert_eq!(
        words::sleeps_and_ignored_tests(&Tree::planted("broker/src/a.rs", asleep)).len(),
        1
    );
}

#[test]
fn names_say_what_things_are() {
    holds(words::empty_names(&Tree::of_this_workspace()));
}

#[test]
fn an_empty_name_is_caught() {
    for planted in [
        "fn handle_fetch() {}",
        "fn maybe_expand() {}",
        "struct ReplicaManager;",
        "mod utils;",
    ] {
        let tree = Tree::planted("broker/src/a.rs", &format!("//! x\n{planted}\n"));
        assert_eq!(words::empty_names(&tree).len(), 1, "{planted}");
    }
    assert_eq!(
        words::empty_names(&Tree::planted("broker/src/utils.rs", "//! x\n")).len(),
        1
    );
}

#[test]
fn the_project_speaks_of_itself_alone() {
    holds(words::words_of_the_workplace(&Tree::of_this_workspace()));
}

#[test]
fn a_word_of_the_workplace_is_caught() {
    let tree = Tree::planted("README.md", &format!("see {}/main\n", ["", "work"].join("/")));
    assert_eq!(words::words_of_the_workplace(&tree).len(), 1);
    let left_over = format!("//! x\n// {}: later\n", ["TO", "DO"].concat());
    assert_eq!(
        words::words_of_the_workplace(&Tree::planted("broker/src/a.rs", &left_over)).len(),
        1
    );
}

#[test]
fn every_top_folder_has_its_page() {
    holds(words::folders_without_a_page(
        &Tree::of_this_workspace(),
        words::PAGES_OWED,
    ));
}

#[test]
fn a_missing_page_is_caught() {
    let tree = Tree::planted("broker/Cargo.toml", "");
    assert_eq!(
        words::folders_without_a_page(&tree, &["README.md"]),
        ["broker/README.md: missing"]
    );
}

#[test]
fn every_rule_that_is_cited_is_written_down() {
    holds(rules::cited_and_not_written(&Tree::of_this_workspace()));
}

#[test]
fn a_rule_that_is_written_nowhere_is_caught() {
    let cited = "//! As Kafka does (F\u{2d}27, D\u{2d}6, R9\u{2e}1), after BC\u{2d}005.\n";
    let tree = Tree::planted("broker/src/a.rs", cited);
    assert_eq!(rules::cited_and_not_written(&tree).len(), 4);
    let by_a_rule = "- **F\u{2d}27** A leader (F\u{2d}27, F\u{2d}28).\n";
    let tree = Tree::planted("broker/RULES.md", by_a_rule);
    assert_eq!(rules::cited_and_not_written(&tree).len(), 1);
    let other = Tree::planted("broker/src/a.rs", "//! UTF-8, topic-1, R2D2, v1.10, A-b.\n");
    assert_eq!(rules::cited_and_not_written(&other).len(), 0);
}

#[test]
fn no_rule_is_written_down_that_nothing_cites() {
    holds(rules::written_and_not_cited(&Tree::of_this_workspace()));
    let idle = Tree::planted("broker/RULES.md", "- **F-27** A leader, by F\u{2d}27.\n");
    assert_eq!(rules::written_and_not_cited(&idle).len(), 1);
    let unplayed = Tree::planted("tests/README.md", "| BC\u{2d}005 | a case | `a.rs` |\n");
    assert_eq!(rules::written_and_not_cited(&unplayed).len(), 1);
}

#[test]
fn what_is_cited_can_be_looked_up() {
    holds(rules::sections_of_nowhere(&Tree::of_this_workspace()));
    holds(rules::marks_without_a_meaning(&Tree::of_this_workspace()));
    let section = Tree::planted("broker/src/a.rs", "//! As the design says (\u{a7}3.6).\n");
    assert_eq!(rules::sections_of_nowhere(&section).len(), 1);
    let mark = Tree::planted("broker/RULES.md", "- **F\u{2d}27** A leader `` [L, 4.4].\n");
    assert_eq!(rules::marks_without_a_meaning(&mark).len(), 2);
}

#[test]
fn every_link_of_a_page_leads_somewhere() {
    holds(links::broken(&Tree::of_this_workspace()));
}

#[test]
fn a_link_to_nowhere_is_caught() {
    let other = (
        "deploy/docs/disks.md",
        "# A disk: full, or `gone`\n## Twice\n## Twice\n",
    );
    for bad in [
        "[x](docs/gone.md)",
        "[x](docs/disks.md#gone)",
        "[x](docs/disks.md#twice-2)",
        "[x](#gone)",
        "[x](../../else/README.md)",
        "[x](/deploy/docs/disks.md)",
        "![x](picture.png \"a picture\")",
        "[a text\nof two lines](gone.md)",
        "[x]: gone.md",
    ] {
        let tree = Tree::planted_together(&[("deploy/README.md", &format!("# Deploy\n\n{bad}\n")), other]);
        assert_eq!(links::broken(&tree).len(), 1, "{bad}");
    }
    for good in [
        "[x](docs/disks.md)",
        "[x](docs)",
        "[x](docs/)",
        "[x](docs/disks.md#a-disk-full-or-gone)",
        "[x](docs/disks.md#twice-1)",
        "[x](#deploy)",
        "[x](../deploy/README.md)",
        "[x](https://kafka.apache.org/gone)",
        "`[x](gone.md)`",
        "```sh\n[x](gone.md)\n```",
    ] {
        let tree = Tree::planted_together(&[("deploy/README.md", &format!("# Deploy\n\n{good}\n")), other]);
        assert_eq!(links::broken(&tree), Vec::<String>::new(), "{good}");
    }
}

#[test]
fn the_readme_leads_to_every_page_of_the_manual() {
    holds(links::pages_without_a_link(&Tree::of_this_workspace()));
}

#[test]
fn a_page_that_no_table_names_is_caught() {
    let page = ("deploy/docs/disks.md", "# Disks\n");
    let in_a_table = ("README.md", "| [disks](deploy/docs/disks.md) | full, failed |\n");
    let in_passing = ("README.md", "See [disks](deploy/docs/disks.md).\n");
    assert_eq!(
        links::pages_without_a_link(&Tree::planted_together(&[page, in_a_table])).len(),
        0
    );
    assert_eq!(
        links::pages_without_a_link(&Tree::planted_together(&[page, in_passing])).len(),
        1
    );
}
