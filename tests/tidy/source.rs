//! The source tree as the rules see it: paths, text, and text with comments, strings and test modules blanked out.
//! Blanking preserves line numbers. This module must not contain any rules.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// A file in the workspace.
pub struct File {
    /// Path from the workspace root, with `/`.
    pub path: String,
    /// The unmodified contents.
    pub text: String,
    /// `text` with comments and string literals blanked. Empty for non-Rust files.
    pub code: String,
    /// `code` with test-only modules blanked as well.
    pub shipped: String,
}

impl File {
    fn new(path: &str, text: String) -> File {
        let code = if path.ends_with(".rs") {
            without_comments_and_strings(&text)
        } else {
            String::new()
        };
        let shipped = if is_test_file(path) {
            blanked(&code)
        } else {
            without_test_modules(&code)
        };
        File {
            path: path.to_owned(),
            text,
            code,
            shipped,
        }
    }

    /// Returns true for a Rust file.
    pub fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Returns the test-only part of `code`.
    pub fn test_code(&self) -> String {
        let pairs = self.code.chars().zip(self.shipped.chars());
        pairs
            .map(|(all, kept)| if all == kept && all != '\n' { ' ' } else { all })
            .collect()
    }

    /// Returns the string literals outside of tests, each with its 1-based line. Continued lines are joined.
    pub fn shipped_strings(&self) -> Vec<(usize, String)> {
        if is_test_file(&self.path) {
            return Vec::new();
        }
        let opening_quotes =
            without_test_modules(&masked(&self.text, |token| match token.strip_prefix('"') {
                Some(rest) => format!("\"{}", blanked(rest)),
                None => blanked(token),
            }));
        let mut strings = Vec::new();
        for ((at, _), mask) in self.text.char_indices().zip(opening_quotes.chars()) {
            if mask == '"' {
                let (before, rest) = self.text.split_at(at);
                let mut lines = rest[1..closing_quote(rest) - 1].split("\\\n");
                let mut literal = lines.next().unwrap_or_default().to_owned();
                literal.extend(lines.map(str::trim_start));
                strings.push((before.matches('\n').count() + 1, literal));
            }
        }
        strings
    }
}

/// Generated code. Its source is checked instead.
const GENERATED: &[&str] = &["proto/grpc/src/v1.rs"];

/// All files that the rules check.
pub struct Tree {
    /// Sorted by path.
    pub files: Vec<File>,
    /// All paths from the workspace root, including files that no rule reads.
    paths: BTreeSet<String>,
}

impl Tree {
    /// Returns the workspace that this test was built from, which is read once for all rules.
    pub fn workspace() -> &'static Tree {
        static WORKSPACE: LazyLock<Tree> = LazyLock::new(Tree::load_workspace);
        &WORKSPACE
    }

    fn load_workspace() -> Tree {
        let tree = Tree::read(Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap());
        let rust_files = tree.files.iter().filter(|file| file.is_rust());
        assert!(rust_files.count() > 10, "the workspace was not found");
        tree
    }

    /// Reads the files below a folder.
    pub fn read(root: &Path) -> Tree {
        let mut paths = Vec::new();
        collect(root, &mut paths);
        let name = |path: &PathBuf| Some(path.strip_prefix(root).ok()?.to_str()?.replace('\\', "/"));
        let paths: BTreeSet<String> = paths.iter().filter_map(name).collect();
        let files = paths
            .iter()
            .filter(|path| is_read(path) && !GENERATED.contains(&path.as_str()))
            .filter_map(|path| {
                let text = String::from_utf8(std::fs::read(root.join(path)).ok()?).ok()?;
                Some(File::new(path, text))
            })
            .collect::<Vec<_>>();
        Tree { files, paths }
    }

    /// Builds a tree of one file, for testing a rule.
    pub fn from_file(path: &str, text: &str) -> Tree {
        Tree::from_files(&[(path, text)])
    }

    /// Builds a tree from paths and contents.
    pub fn from_files(files: &[(&str, &str)]) -> Tree {
        let files = files.iter();
        Tree {
            paths: files.clone().map(|(path, _)| (*path).to_owned()).collect(),
            files: files
                .map(|(path, text)| File::new(path, (*text).to_owned()))
                .collect(),
        }
    }

    /// Returns true if a file or directory exists at `path`.
    pub fn contains(&self, path: &str) -> bool {
        let inside = format!("{path}/");
        path.is_empty()
            || self
                .paths
                .iter()
                .any(|here| here == path || here.starts_with(&inside))
    }

    /// Returns the Rust files under any of `dirs`.
    pub fn rust_below<'a>(&'a self, dirs: &'a [&str]) -> impl Iterator<Item = &'a File> {
        self.files
            .iter()
            .filter(|file| file.is_rust() && dirs.iter().any(|f| file.path.starts_with(f)))
    }
}

fn collect(dir: &Path, paths: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.file_type().unwrap().is_dir() {
            if !["target", ".git", "millrace-data", "__pycache__"].contains(&name.as_str()) {
                collect(&entry.path(), paths);
            }
        } else {
            paths.push(entry.path());
        }
    }
}

/// Returns true if the rules read the file's contents. For other files only the path is known.
fn is_read(path: &str) -> bool {
    let kinds = ["rs", "toml", "md", "sh", "py", "proto", "txt", "xml"];
    kinds.iter().any(|kind| path.ends_with(&format!(".{kind}"))) || path.ends_with("/run")
}

/// Returns true for files that contain only tests.
fn is_test_file(path: &str) -> bool {
    path.starts_with("tests/") && !path.starts_with("tests/sim/src")
        || path.contains("/tests/")
        || path.ends_with("/tests.rs")
        || path.ends_with("_tests.rs")
}

/// Returns the 1-based numbers of the lines that contain `needle` as a whole word.
pub fn lines_with(text: &str, needle: &str) -> Vec<usize> {
    let word = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_');
    let found = |line: &str| {
        line.match_indices(needle).any(|(at, _)| {
            let before = line[..at].chars().next_back();
            let after = line[at + needle.len()..].chars().next();
            let opens = needle.starts_with(|c: char| c.is_alphanumeric());
            let closes = needle.ends_with(|c: char| c.is_alphanumeric());
            !(opens && word(before) || closes && word(after))
        })
    };
    text.lines()
        .enumerate()
        .filter(|(_, line)| found(line))
        .map(|(index, _)| index + 1)
        .collect()
}

fn blanked(text: &str) -> String {
    text.chars().map(|c| if c == '\n' { '\n' } else { ' ' }).collect()
}

/// Blanks comments and string and character literals, preserving line numbers.
pub fn without_comments_and_strings(text: &str) -> String {
    masked(text, blanked)
}

/// Replaces each comment, string literal and character literal with its `mask`.
fn masked(text: &str, mask: fn(&str) -> String) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            '/' if rest.starts_with("/*") => rest.find("*/").map_or(rest.len(), |at| at + 2),
            '"' => closing_quote(rest),
            'r' if raw_string(rest).is_some()
                && !out.ends_with(|c: char| c.is_alphanumeric() || c == '_') =>
            {
                raw_string(rest).unwrap_or(1)
            }
            '\'' => character_literal(rest),
            _ => 0,
        };
        if length == 0 {
            out.push(first);
            rest = &rest[first.len_utf8()..];
        } else {
            out.push_str(&mask(&rest[..length]));
            rest = &rest[length..];
        }
    }
    out
}

/// Returns the byte length of the string literal at the start of `text`, including the closing quote.
fn closing_quote(text: &str) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Returns the length of the raw string literal at the start of `text`, if there is one.
fn raw_string(text: &str) -> Option<usize> {
    let hashes = text[1..].chars().take_while(|c| *c == '#').count();
    text[1 + hashes..].starts_with('"').then(|| {
        let end = format!("\"{}", "#".repeat(hashes));
        text[2 + hashes..]
            .find(&end)
            .map_or(text.len(), |at| 2 + hashes + at + end.len())
    })
}

/// Returns the length of the character literal at the start of `text`, or 0 for a lifetime.
fn character_literal(text: &str) -> usize {
    let mut chars = text.char_indices().skip(1);
    match (chars.next(), chars.next()) {
        (Some((_, '\\')), Some(_)) => text[3..].find('\'').map_or(0, |at| at + 4),
        (Some(_), Some((at, '\''))) => at + 1,
        _ => 0,
    }
}

/// Returns the position just past the `}` that closes the first `{` in `text`.
pub fn block_end(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, c) in text.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 1 => return Some(at + 1),
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

/// Blanks `#[cfg(test)] mod … { … }`.
fn without_test_modules(code: &str) -> String {
    let mut out = String::with_capacity(code.len());
    let mut rest = code;
    while let Some(at) = rest.find("#[cfg(test)]") {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        let item = rest.find(['{', ';']).unwrap_or(rest.len());
        let end = if rest[item..].starts_with('{') {
            item + block_end(&rest[item..]).unwrap_or(rest.len() - item)
        } else {
            item
        };
        out.push_str(&blanked(&rest[..end]));
        rest = &rest[end..];
    }
    out.push_str(rest);
    out
}
