//! Mutants. Each must be caught by its named checker for its named reason, and the checker must pass without it.
//! Mutants exist only in builds with the cargo feature `mutants`, and are selected at run time.
#![cfg(feature = "nightly")]

use super::mutant::Mutant;
use super::runner::check_caught;
use super::table::ALL;
use crate::report::Report;

/// Runs one check per mutant of a table.
pub fn checks(report: &mut Report, table: &[Mutant]) {
    for mutant in table {
        report.check(&format!("mutant {}", mutant.name), || check_caught(mutant));
    }
}

/// Runs one check per mutant of [`ALL`] that has one of these names.
pub fn checks_by_name(report: &mut Report, names: &[&str]) {
    for mutant in ALL.iter().filter(|mutant| names.contains(&mutant.name)) {
        checks(report, std::slice::from_ref(mutant));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Returns the table for the simulator's README.
    fn markdown_table() -> String {
        let mut table = "| Bug | Judge | Needs | Command |\n|---|---|---|---|\n".to_owned();
        for Mutant { name, checker } in ALL {
            let description = checker.description();
            let needs = checker.needs();
            let command = checker.command(name);
            table += &format!("| `{name}` | {description} | {needs} | `{command}` |\n");
        }
        table
    }

    #[test]
    fn the_readme_of_the_simulator_has_the_table() {
        let readme =
            std::fs::read_to_string(harness::binaries::workspace().join("tests/sim/README.md")).unwrap();
        assert!(
            readme.contains(&markdown_table()),
            "it should read:\n{}",
            markdown_table()
        );
    }

    #[test]
    fn mutant_names_are_unique_and_at_least_twenty() {
        let names: BTreeSet<&str> = ALL.iter().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(names.len() >= 20, "{}", names.len());
    }
}
