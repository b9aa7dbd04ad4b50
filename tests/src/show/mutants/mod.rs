//! Planted faults: each must be caught by the judge that it names, for the reason that it names, and the judge must hold
//! without the fault. They exist only in builds with the cargo feature `mutants`, and are chosen at run time.

mod judge;
mod mutant;
mod table;

use crate::show::Board;

pub use judge::caught;
pub use mutant::{Judge, Mutant};
pub use table::ALL;

/// One row for each fault of a table.
pub fn rows(board: &mut Board, table: &[Mutant]) {
    for mutant in table {
        board.row(&format!("mutant {}", mutant.name), || caught(mutant));
    }
}

/// The table of the simulator's README.
pub fn told() -> String {
    let mut told = "| Bug | Judge | Needs | Command |\n|---|---|---|---|\n".to_owned();
    for Mutant { name, judge } in ALL {
        let (told_judge, needs, command) = (judge.told(), judge.needs(), judge.command(name));
        told += &format!("| `{name}` | {told_judge} | {needs} | `{command}` |\n");
    }
    told
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_readme_of_the_simulator_has_the_table() {
        let readme =
            std::fs::read_to_string(crate::binaries::workspace().join("tests/sim/README.md")).unwrap();
        assert!(readme.contains(&told()), "it should read:\n{}", told());
    }

    #[test]
    fn there_are_enough_and_no_name_comes_twice() {
        let names: BTreeSet<&str> = ALL.iter().map(|mutant| mutant.name).collect();
        assert_eq!(names.len(), ALL.len());
        assert!(20 <= names.len(), "{}", names.len());
    }
}
