//! Edits the text of a node's configuration file, and keeps the operator's comments and order.
//!
//! The settings that all nodes of a role share are a marked block at the end, and the lines that they replace are commented out.
//! The file is thus complete, and can be copied to its machine as it is.

use std::collections::{BTreeMap, BTreeSet};

use ids::properties::{parse_numbered_properties, parse_properties, render_property};

/// The key whose principals count as nodes.
pub const SUPER_USERS: &str = "super.users";
const BLOCK_START: &str = "# Start of the shared settings. Edit them in the cluster's directory.";
const BLOCK_END: &str = "# End of the shared settings.";
const REPLACED_PREFIX: &str = "#shared: ";

/// The last value of each key.
pub type Keys = BTreeMap<String, String>;

/// Returns the keys of a file. One that cannot be parsed has none.
pub fn keys(text: &str) -> Keys {
    let pairs = parse_properties(text).unwrap_or_default().into_iter();
    pairs.map(|(key, value)| (key, value.trim().to_owned())).collect()
}

/// Returns the principals of `super.users`.
pub fn super_users(keys: &Keys) -> BTreeSet<String> {
    principals(keys).map(str::to_owned).collect()
}

fn principals(keys: &Keys) -> impl Iterator<Item = &str> {
    let listed = keys
        .get(SUPER_USERS)
        .into_iter()
        .flat_map(|value| value.split(';'));
    listed.map(str::trim).filter(|principal| !principal.is_empty())
}

/// Changes `super.users`, if the file has that key.
pub fn with_super_users(text: &str, added: &BTreeSet<String>, removed: &BTreeSet<String>) -> String {
    let keys = keys(text);
    let listed = Vec::from_iter(principals(&keys));
    let mut wanted = listed.clone();
    wanted.retain(|principal| !removed.contains(*principal));
    wanted.extend(
        added
            .iter()
            .map(String::as_str)
            .filter(|principal| !listed.contains(principal)),
    );
    if wanted == listed {
        return text.to_owned();
    }
    let line = render_property(SUPER_USERS, &wanted.join(";")) + "\n";
    rewrite(text, |key| key == SUPER_USERS, |_| line.clone())
}

/// Returns the file as it was before [`with_shared`].
pub fn without_shared(text: &str) -> String {
    let mut own = String::new();
    let mut is_in_block = false;
    for line in text.split_inclusive('\n') {
        match line.trim_end() {
            BLOCK_START => is_in_block = true,
            BLOCK_END => is_in_block = false,
            _ if is_in_block => {}
            _ => own += line.strip_prefix(REPLACED_PREFIX).unwrap_or(line),
        }
    }
    own
}

/// Adds the shared settings to a file that has none.
pub fn with_shared(own: &str, shared: &Keys) -> String {
    if shared.is_empty() {
        return own.to_owned();
    }
    let mut own = own.to_owned();
    // A last line that ends in a backslash would continue into the block.
    while !own.ends_with('\n') || own.lines().last().is_some_and(is_continued) {
        own.push('\n');
    }
    let comment_out = |lines: &[&str]| lines.iter().flat_map(|line| [REPLACED_PREFIX, line]).collect();
    let text = rewrite(&own, |key| shared.contains_key(key), comment_out);
    let mut block = vec![BLOCK_START.to_owned()];
    block.extend(shared.iter().map(|(key, value)| render_property(key, value)));
    block.push(format!("{BLOCK_END}\n"));
    text + &block.join("\n")
}

/// Replaces the lines of each selected property.
fn rewrite(text: &str, is_selected: impl Fn(&str) -> bool, replace: impl Fn(&[&str]) -> String) -> String {
    let lines = Vec::from_iter(text.split_inclusive('\n'));
    let mut rewritten = String::new();
    let mut copied = 0;
    for (number, key, _) in parse_numbered_properties(text).unwrap_or_default() {
        let start = number - 1;
        if is_selected(&key) && (copied..lines.len()).contains(&start) {
            let continued = lines[start..]
                .iter()
                .take_while(|line| is_continued(line))
                .count();
            let end = lines.len().min(start + continued + 1);
            rewritten += &lines[copied..start].concat();
            rewritten += &replace(&lines[start..end]);
            copied = end;
        }
    }
    rewritten + &lines[copied..].concat()
}

fn is_continued(line: &str) -> bool {
    let letters = line.trim_end_matches(['\r', '\n']).chars().rev();
    letters.take_while(|letter| *letter == '\\').count() % 2 == 1
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_list_on_several_lines_is_replaced_whole() {
        let text = "# Ours.\r\nsuper.users=User:a;\\\r\n  User:b\r\nnum.partitions=3\r\n";

        let edited = with_super_users(text, &["User:c".to_owned()].into(), &["User:a".to_owned()].into());

        assert_eq!(
            edited,
            "# Ours.\r\nsuper.users=User:b;User:c\nnum.partitions=3\r\n"
        );
    }

    proptest! {
        #[test]
        fn shared_settings_win_and_can_be_taken_out(own in r"([ab#][ =:][xa\\]{0,2}\r?\n){0,5}(a=x)?") {
            let shared = keys("a=shared");
            let merged = with_shared(&own, &shared);

            let mut expected = keys(&own);
            prop_assert_eq!(&keys(&without_shared(&merged)), &expected);
            expected.extend(shared.clone());
            prop_assert_eq!(keys(&merged), expected);
            prop_assert_eq!(with_shared(&without_shared(&merged), &shared), merged);
        }
    }
}
