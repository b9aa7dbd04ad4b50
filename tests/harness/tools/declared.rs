//! The outside tools that a test declares with `needs!`. The harness refuses to run the others for it.

use std::cell::Cell;
use std::process::Command;
use std::sync::LazyLock;

use crate::binaries::workspace;

/// A program beyond Millrace and the base system. librdkafka is linked instead, so it is a Cargo feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    Azurite,
    Binutils,
    Chromium,
    Curl,
    /// Helm and kubectl.
    Helm,
    /// A JDK, and Apache Kafka's jars.
    Java,
    Kcat,
    Kerberos,
    Minio,
    Openssl,
    Python,
    Unshare,
}

thread_local! {
    static DECLARED: Cell<&'static [Tool]> = const { Cell::new(&[]) };
}

impl Tool {
    /// Returns what must be installed, by the names that `missing-tools` prints.
    fn packages(self) -> &'static [&'static str] {
        match self {
            Tool::Azurite => &["npm", "curl"],
            Tool::Binutils => &["binutils"],
            Tool::Chromium => &["chromium", "chromium-driver"],
            Tool::Curl => &["curl"],
            Tool::Helm | Tool::Minio => &["micromamba"],
            Tool::Java => &["default-jdk-headless", "maven"],
            Tool::Kcat => &["kcat"],
            Tool::Kerberos => &[
                "krb5-kdc",
                "krb5-admin-server",
                "krb5-user",
                "libsasl2-modules-gssapi-mit",
            ],
            Tool::Openssl => &["openssl"],
            Tool::Python => &["python3-venv"],
            Tool::Unshare => &["util-linux"],
        }
    }

    /// Panics on the thread of a test that has not declared this tool. Such a thread is named after the test's path.
    #[track_caller]
    pub fn assert_declared(self) {
        let is_test = std::thread::current()
            .name()
            .is_some_and(|name| name.contains("::"));
        assert!(
            !is_test || DECLARED.get().contains(&self),
            "the test must start with `needs!({self:?})`"
        );
    }
}

/// Returns the packages that a machine with this `PATH` lacks.
pub fn missing_packages(path: &str) -> Vec<String> {
    let mut script = Command::new("/bin/bash");
    script
        .arg(workspace().join("tests/harness/tools/missing-tools"))
        .env("PATH", path);
    let output = script.output().expect("bash is installed");
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Panics if one of the tools needs a package that is `missing`.
#[track_caller]
pub fn assert_installed(tools: &[Tool], missing: &[String]) {
    let is_needed = |package: &&String| {
        tools
            .iter()
            .any(|tool| tool.packages().contains(&package.as_str()))
    };
    let lacking: Vec<_> = missing.iter().filter(is_needed).collect();
    assert!(
        lacking.is_empty(),
        "install {lacking:?}: micromamba from conda-forge, and the others with `.ci/tools`"
    );
}

/// Records the tools of this thread's test. Returns false if the test is to be skipped.
#[track_caller]
pub fn declare(tools: &'static [Tool]) -> bool {
    static MISSING: LazyLock<Vec<String>> =
        LazyLock::new(|| missing_packages(&std::env::var("PATH").unwrap_or_default()));
    if std::env::var_os("MILLRACE_TEST_SKIP_TOOLS").is_some() {
        return false;
    }
    assert_installed(tools, &MISSING);
    DECLARED.set(tools);
    true
}

/// What a test returns if it is skipped.
pub trait Skipped {
    const SKIPPED: Self;
}

impl Skipped for () {
    const SKIPPED: Self = ();
}

impl Skipped for anyhow::Result<()> {
    const SKIPPED: Self = Ok(());
}

/// Declares the outside tools of a test, as its first statement: `needs!(Java, Kcat)`.
#[macro_export]
macro_rules! needs {
    ($($tool:ident),+) => {
        if !$crate::tools::declared::declare(&[$($crate::tools::declared::Tool::$tool),+]) {
            return $crate::tools::declared::Skipped::SKIPPED;
        }
    };
}
