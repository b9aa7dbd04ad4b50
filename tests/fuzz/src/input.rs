//! Builds seeds from files of this repository, and splits inputs into parts.

use std::fs;
use std::path::Path;

/// Unlike a length prefix, a separator stays right when the fuzzer inserts or removes bytes.
const SEPARATOR: &[u8] = b"\xf0\x9f|\xa6";

/// Joins the parts of an input.
pub fn join(parts: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let parts: Vec<&[u8]> = parts.iter().map(AsRef::as_ref).collect();
    parts.join(SEPARATOR)
}

/// Returns the parts of an input.
pub fn split(mut input: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(end) = input
        .windows(SEPARATOR.len())
        .position(|window| window == SEPARATOR)
    {
        parts.push(&input[..end]);
        input = &input[end + SEPARATOR.len()..];
    }
    parts.push(input);
    parts
}

/// Returns the texts of the files with this extension in a directory of the repository, sorted by name.
pub fn read_files(directory: &str, extension: &str) -> Vec<String> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .join(directory);
    let entries = fs::read_dir(directory).expect("cannot list the repository");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("cannot list").path()).collect();
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    let texts = paths
        .iter()
        .map(|path| fs::read_to_string(path).expect("cannot read"));
    texts.collect()
}

/// Returns the manual's examples in a language.
pub fn manual_examples(language: &str) -> Vec<String> {
    let folders = ["start", "develop", "production", "operate", "reference"];
    let read_folder = |folder: &&str| read_files(&format!("deploy/docs/{folder}"), "md");
    let pages: Vec<String> = folders.iter().flat_map(read_folder).collect();
    let blocks = pages.iter().flat_map(|page| page.split("```"));
    let examples = blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'));
    examples.map(str::to_owned).collect()
}

/// Decodes hexadecimal digits. Returns `None` for any other text.
pub fn unhex(text: &str) -> Option<Vec<u8>> {
    let pairs = (0..text.len()).step_by(2).map(|start| text.get(start..start + 2));
    pairs.map(|pair| u8::from_str_radix(pair?, 16).ok()).collect()
}
