//! What a Rust file says of imports: modules that it declares, names that it defines, and paths that it names. It reads text,
//! word by word, and must never judge it.

use std::collections::BTreeSet;

use crate::source::File;

/// A module's or an item's path from the root of its crate.
pub type Path = Vec<String>;

/// What a module says, as far as imports go.
pub struct Module<'a> {
    /// Where it stands.
    pub file: &'a File,
    /// Names that it defines for its whole file.
    pub defined: BTreeSet<String>,
    /// Names that `use` brings in.
    pub imports: Vec<Import>,
    /// Paths named outside of `use`.
    pub referenced: Vec<Path>,
}

/// A name that `use` brings in.
pub struct Import {
    /// What it is called here; nothing for all that the path has (`*`).
    pub name: Option<String>,
    /// What it stands for.
    pub path: Path,
    /// Whether others may take it from here, and this file does nothing else with it.
    pub reexported: bool,
}

impl<'a> Module<'a> {
    /// What a file says, and the modules that it declares in files of their own.
    pub fn parse(file: &'a File, tokens: &[&str]) -> (Module<'a>, Vec<String>) {
        let mut module = Module {
            file,
            defined: BTreeSet::new(),
            imports: Vec::new(),
            referenced: Vec::new(),
        };
        let mut declared = Vec::new();
        let mut depth = 0_usize;
        // Where modules in this very file began: what they call `super` is the file itself.
        let mut inline = Vec::new();
        let mut at = 0;
        while let Some(token) = tokens.get(at).copied() {
            let next = tokens.get(at + 1).copied().unwrap_or_default();
            match token {
                "{" => depth += 1,
                "}" => {
                    depth = depth.saturating_sub(1);
                    inline.pop_if(|begun| *begun == depth);
                }
                "mod" if tokens.get(at + 2) == Some(&"{") => inline.push(depth),
                "mod" if tokens.get(at + 2) == Some(&";") => declared.push(next.to_owned()),
                "use" => {
                    let reexported = depth == 0 && at > 0 && [")", "pub"].contains(&tokens[at - 1]);
                    let mut tree = tokens[at + 1..].iter().copied().take_while(|token| *token != ";");
                    let before = module.imports.len();
                    module.parse_use_tree(&mut tree, &Vec::new(), reexported);
                    let import = &mut module.imports[before..];
                    import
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
            at += if token == "use" {
                tokens[at..].iter().take_while(|token| **token != ";").count()
            } else {
                1
            };
        }
        for import in &mut module.imports {
            let is_used = |name: &String| 1 < tokens.iter().filter(|token| *token == name).count();
            import.reexported &= !import.name.as_ref().is_some_and(is_used);
        }
        (module, declared)
    }

    /// Takes in one branch of the tree of a `use`, below `above`; answers what ended it.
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

/// A path as named `inline` modules deep in a file, as the file itself would name it.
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

/// The path that begins the words.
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

/// A path and one more name.
pub fn joined(path: &[String], name: &str) -> Path {
    path.iter().cloned().chain([name.to_owned()]).collect()
}

/// Names, `::`, and every other character but white space by itself.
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
