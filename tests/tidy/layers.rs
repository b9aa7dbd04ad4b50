//! The layers of the broker: each folder imports only from earlier ones, in test code too.
//!
//! This module must not list the folders. Their order is that of the `mod` declarations in the crate root.

use std::collections::BTreeSet;

use crate::modules::{Module, Path, tokens};
use crate::source::{File, Tree};

const SOURCE_DIR: &str = "broker/src/";
const ROOT: &str = "broker/src/lib.rs";

/// Returns violations for files outside the declared folders, and for imports from any but an earlier folder.
pub fn misplaced_files_and_imports(tree: &Tree) -> Vec<String> {
    let Some(root) = tree.files.iter().find(|file| file.path == ROOT) else {
        return vec![format!("{ROOT}: missing")];
    };
    let (_, order) = Module::parse(root, &tokens(&root.code));
    let files = tree.rust_below(&[SOURCE_DIR]).filter(|file| file.path != ROOT);
    files.flat_map(|file| check_file(file, &order)).collect()
}

fn check_file(file: &File, order: &[String]) -> Vec<String> {
    let path = &file.path;
    let Some((folder, _)) = path[SOURCE_DIR.len()..].split_once('/') else {
        return vec![format!("{path}: move this file into a folder")];
    };
    let Some(position) = order.iter().position(|name| name == folder) else {
        return vec![format!("{path}: {ROOT} does not declare {folder}")];
    };
    let allowed = &order[..=position];
    imported_from_root(file)
        .iter()
        .filter(|name| !allowed.contains(name))
        .map(|name| format!("{path}: imports crate::{name}, which is not before {folder} in {ROOT}"))
        .collect()
}

/// Returns the top-level names that the file reaches. `*` stands for the root itself, which exposes every folder.
fn imported_from_root(file: &File) -> BTreeSet<String> {
    let scope = module_path(file);
    let (module, _) = Module::parse(file, &tokens(&file.code));
    let imported = module.imports.iter().map(|import| &import.path);
    imported
        .chain(&module.referenced)
        .map(|path| resolve(&scope, path))
        .map(|path| path.first().map_or("*", String::as_str).to_owned())
        .collect()
}

fn module_path(file: &File) -> Path {
    let path = file.path[SOURCE_DIR.len()..].trim_end_matches(".rs");
    let names = path.trim_end_matches("/mod").split('/');
    names.map(str::to_owned).collect()
}

/// Returns `path` from the crate root. A path into another crate ends up below `scope`, where it is always allowed.
fn resolve(scope: &Path, path: &Path) -> Path {
    let mut resolved = scope.clone();
    for name in path {
        match name.as_str() {
            "crate" => resolved.clear(),
            "super" => drop(resolved.pop()),
            "self" => {}
            _ => resolved.push(name.clone()),
        }
    }
    resolved
}
