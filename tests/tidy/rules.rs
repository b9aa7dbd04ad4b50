//! Kafka's rules and the bug cases are cited by number. Every cited number must be defined on one of the pages that
//! list them, and every defined number must be cited.

use std::collections::{BTreeMap, BTreeSet};

use crate::source::{File, Tree};

/// The pages that define rules and cases.
const PAGES: &[&str] = &["controller/RULES.md", "broker/RULES.md", "tests/README.md"];

/// The number prefixes of the data plane's rules and of the cases.
const AREAS: &[&str] = &["A", "D", "F", "G", "H", "L", "Q", "R", "S", "T", "Z", "BC"];

/// Annotations from the notes that the pages were based on. The repository does not explain them.
const MARKS: &[&str] = &[
    "``", "[V", "[L", "[R;", "[R]", "[X", "[D]", "[pattern", "\u{2605}",
];

/// Returns violations for cited numbers that no page defines.
pub fn undefined_rules(tree: &Tree) -> Vec<String> {
    let written = defined(tree);
    let cited = cited(tree).into_iter();
    let unknown = cited.filter(|(rule, _)| !written.contains(rule));
    unknown
        .map(|(rule, path)| format!("{path}: {rule} is on none of {}", PAGES.join(", ")))
        .collect()
}

/// Returns violations for rules that are no longer cited.
pub fn uncited_rules(tree: &Tree) -> Vec<String> {
    let cited = cited(tree);
    let written = defined(tree).into_iter();
    written
        .filter(|rule| !cited.contains_key(rule))
        .map(|rule| format!("{rule}: nothing cites it"))
        .collect()
}

/// Returns violations for numbered section references. The project's headings have no numbers, so such a reference
/// points to a document that is not here.
pub fn dangling_section_references(tree: &Tree) -> Vec<String> {
    let is_cited = |line: &str| {
        line.split('\u{a7}')
            .skip(1)
            .any(|after| after.trim_start().starts_with(|c: char| c.is_ascii_digit()))
    };
    let mut violations = Vec::new();
    for file in &tree.files {
        let lines = (1..).zip(file.text.lines());
        let found = lines.filter(|(_, line)| is_cited(line));
        violations.extend(found.map(|(at, _)| format!("{}:{at}: a section of what?", file.path)));
    }
    violations
}

/// Returns violations for unexplained annotations on the pages.
pub fn unexplained_marks(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for page in tree.files.iter().filter(|file| is_page(file)) {
        for (at, line) in (1..).zip(page.text.lines()) {
            let marks = MARKS
                .iter()
                .filter(|mark| line.contains(**mark) && !line.starts_with("```"));
            violations.extend(marks.map(|mark| format!("{}:{at}: what is {mark}?", page.path)));
        }
    }
    violations
}

fn is_page(file: &File) -> bool {
    PAGES.contains(&file.path.as_str())
}

/// Returns the numbers that the pages define.
fn defined(tree: &Tree) -> BTreeSet<String> {
    let pages = tree.files.iter().filter(|file| is_page(file));
    let lines = pages.flat_map(|page| page.text.lines());
    lines
        .filter_map(parse_definition)
        .map(|(rule, _)| rule.to_owned())
        .collect()
}

/// Parses a list item or table row that defines a rule. Returns the number and the text.
fn parse_definition(line: &str) -> Option<(&str, &str)> {
    let entry = || line.strip_prefix("- **")?.split_once("** ");
    let row = || line.strip_prefix("| ")?.split_once(" | ");
    entry().or_else(row).filter(|(rule, _)| is_rule(rule))
}

/// Returns the cited numbers, each with one file that cites it. Citations on the pages count, except a rule's citation
/// of itself.
fn cited(tree: &Tree) -> BTreeMap<String, String> {
    let mut cited = BTreeMap::new();
    for file in &tree.files {
        for line in file.text.lines() {
            let own = parse_definition(line).filter(|_| is_page(file));
            let words = own.map_or(line, |(_, words)| words);
            let rules = rules_in(words).filter(|rule| own.is_none_or(|(own, _)| own != *rule));
            cited.extend(rules.map(|rule| (rule.to_owned(), file.path.clone())));
        }
    }
    cited
}

fn rules_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !['.', '-', '_'].contains(&c))
        .map(|word| word.trim_end_matches(['.', '-']))
        .filter(|word| is_rule(word))
}

/// Matches `R1.10` (control plane), `F-27` (data plane), or `BC-` and a number (a case). A letter may follow.
fn is_rule(word: &str) -> bool {
    let number = |text: &str| {
        let digits = text
            .strip_suffix(|c: char| c.is_ascii_lowercase())
            .unwrap_or(text);
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    if let Some((area, rest)) = word.split_once('-') {
        return AREAS.contains(&area) && number(rest);
    }
    let control = word.strip_prefix('R').and_then(|rest| rest.split_once('.'));
    control.is_some_and(|(chapter, rest)| chapter.len() == 1 && number(chapter) && number(rest))
}
