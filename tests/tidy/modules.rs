//! Parses a Rust file for the modules that it declares, the names that it defines and the paths that it references. It
//! works on tokens and must not contain any rules.

use std::collections::BTreeSet;

use crate::source::File;

/// The path of a module or item from its crate root.
pub type Path = Vec<String>;

/// The definitions, imports and references of a module.
pub struct Module<'a> {
    pub file: &'a File,
    /// Names defined at the top level of the file.
    pub defined: BTreeSet<String>,
    pub imports: Vec<Import>,
    /// Paths referenced outside `use` declarations.
    pub referenced: Vec<Path>,
}

/// A name imported by `use`.
pub struct Import {
    /// The local name, or `None` for a glob import.
    pub name: Option<String>,
    pub path: Path,
    /// True if the name is re-exported and not otherwise used in this file.
    pub reexported: bool,
}

impl<'a> Module<'a> {
    /// Parses a file. Also returns the modules that it declares in separate files.
    pub fn parse(file: &'a File, tokens: &[&str]) -> (Module<'a>, Vec<String>) {
        let mut module = Module {
            file,
            defined: BTreeSet::new(),
            imports: Vec::new(),
            referenced: Vec::new(),
        };
        let mut declared = Vec::new();
        let mut depth = 0_usize;
        // The depths at which inline modules began. Their `super` is the file itself.
        let mut inline = Vec::new();
        let mut at = 0;
        while let Some(token) = tokens.get(at).copied() {
            let next = tokens.get(at + 1).copied().unwrap_or_default();
            // `use<…>` lists the lifetimes that an `impl Trait` captures.
            let is_import = token == "use" && next != "<";
            match token {
                "{" => depth += 1,
                "}" => {
                    depth = depth.saturating_sub(1);
                    inline.pop_if(|begun| *begun == depth);
                }
                "mod" if tokens.get(at + 2) == Some(&"{") => inline.push(depth),
                "mod" if tokens.get(at + 2) == Some(&";") => declared.push(next.to_owned()),
                "use" if is_import => {
                    let reexported = depth == 0 && at > 0 && [")", "pub"].contains(&tokens[at - 1]);
                    let mut tree = tokens[at + 1..].iter().copied().take_while(|token| *token != ";");
                    let before = module.imports.len();
                    module.parse_use_tree(&mut tree, &Vec::new(), reexported);
                    let added = &mut module.imports[before..];
                    added
                        .iter_mut()
                        .for_each(|new| new.path = relative_to_file(inline.len(), &new.path));
                }
                "fn" | "struct" | "enum" | "trait" | "type" | "const" | "static" if depth == 0 => {
                    module.defined.insert(next.to_owned());
                }
                "macro_rules" => module
                    .defined
                    .extend(tokens.get(at + 2).map(|name| (*name).to_owned())),
                _ if is_name(token) && next == "::" && (at == 0 || tokens[at - 1] != "::") => {
                    module
                        .referenced
                        .push(relative_to_file(inline.len(), &path_at(&tokens[at..])));
                }
                _ => {}
            }
            at += if is_import {
                tokens[at..].iter().take_while(|token| **token != ";").count()
            } else {
                1
            };
        }
        for added in &mut module.imports {
            let is_used = |name: &String| tokens.iter().filter(|token| *token == name).count() > 1;
            added.reexported &= !added.name.as_ref().is_some_and(is_used);
        }
        (module, declared)
    }

    /// Parses one branch of a `use` tree with the prefix `above`. Returns the token that ended it.
    fn parse_use_tree<'w>(
        &mut self,
        tree: &mut impl Iterator<Item = &'w str>,
        above: &Path,
        reexported: bool,
    ) -> Option<&'w str> {
        let mut path = above.clone();
        let mut alias = None;
        loop {
            let token = tree.next();
            match token {
                Some("::") => {}
                Some("{") => {
                    while self.parse_use_tree(tree, &path, reexported) == Some(",") {}
                    path.clear();
                }
                Some("as") => alias = tree.next(),
                Some("*") => alias = Some("*"),
                Some(name) if is_name(name) => path.push(name.to_owned()),
                end => {
                    if path.last().is_some_and(|last| last == "self") {
                        path.pop();
                    }
                    if path.len() > above.len() || alias.is_some() || (!path.is_empty() && path == *above) {
                        let last = alias.map(str::to_owned).or_else(|| path.last().cloned());
                        let name = last.filter(|name| name != "*");
                        self.imports.push(Import {
                            name,
                            path,
                            reexported,
                        });
                    }
                    return end;
                }
            }
        }
    }
}

/// Rewrites a path used `inline` modules deep so that it is relative to the file.
fn relative_to_file(inline: usize, path: &Path) -> Path {
    let supers = path.iter().take_while(|name| *name == "super").count();
    match supers.min(inline) {
        0 => path.clone(),
        own => std::iter::once("self".to_owned())
            .filter(|_| own == supers)
            .chain(path[own..].iter().cloned())
            .collect(),
    }
}

/// Parses the path at the start of `tokens`.
fn path_at(tokens: &[&str]) -> Path {
    let more = tokens.chunks(2).skip(1).zip(tokens.chunks(2));
    let rest = more.take_while(|(pair, before)| before.get(1) == Some(&"::") && is_name(pair[0]));
    std::iter::once(tokens[0])
        .chain(rest.map(|(pair, _)| pair[0]))
        .map(str::to_owned)
        .collect()
}

fn is_name(token: &str) -> bool {
    token.starts_with(|c: char| c.is_alphabetic() || c == '_')
}

/// Returns `path` with `name` appended.
pub fn joined(path: &[String], name: &str) -> Path {
    path.iter().cloned().chain([name.to_owned()]).collect()
}

/// Splits code into identifiers, `::`, and single non-whitespace characters.
pub fn tokens(code: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    let mut rest = code.trim_start();
    while let Some(first) = rest.chars().next() {
        let is_part = |c: char| c.is_alphanumeric() || c == '_';
        let length = match first {
            ':' if rest.starts_with("::") => 2,
            _ if is_part(first) => rest.find(|c| !is_part(c)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        tokens.push(&rest[..length]);
        rest = rest[length..].trim_start();
    }
    tokens
}
