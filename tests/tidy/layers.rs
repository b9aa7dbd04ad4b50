//! The layers of the broker: each folder imports only from earlier ones, in test code too.
//!
//! This module must not list the folders. Their order is that of the `mod` declarations in the crate root.

use std::collections::BTreeSet;

use crate::modules::{Module, Path, tokens};
use crate::source::{File, Tree};

/// The source directories of the crates that consist of layers.
pub const SOURCE_DIRS: &[&str] = &["broker/src/", "broker/network/src/"];

/// Returns violations for files outside the declared folders, and for imports from any but an earlier folder.
pub fn misplaced_files_and_imports(tree: &Tree, source_dir: &str) -> Vec<String> {
    let root_path = format!("{source_dir}lib.rs");
    let Some(root) = tree.files.iter().find(|file| file.path == root_path) else {
        return vec![format!("{root_path}: missing")];
    };
    let (_, order) = Module::parse(root, &tokens(&root.code));
    let dirs = [source_dir];
    let files = tree.rust_below(&dirs).filter(|file| file.path != root_path);
    files
        .flat_map(|file| check_file(file, source_dir, &order))
        .collect()
}

fn check_file(file: &File, source_dir: &str, order: &[String]) -> Vec<String> {
    let path = &file.path;
    let relative_path = &path[source_dir.len()..];
    let Some((folder, _)) = relative_path.split_once('/') else {
        return vec![format!("{path}: move this file into a folder")];
    };
    let Some(position) = order.iter().position(|name| name == folder) else {
        return vec![format!("{path}: lib.rs does not declare {folder}")];
    };
    let allowed = &order[..=position];
    imported_from_root(file, &module_path(relative_path))
        .iter()
        .filter(|name| !allowed.contains(name))
        .map(|name| format!("{path}: imports crate::{name}, which is not before {folder} in lib.rs"))
        .collect()
}

/// Returns the top-level names that the file reaches. `*` stands for the root itself, which exposes every folder.
fn imported_from_root(file: &File, scope: &Path) -> BTreeSet<String> {
    let (module, _) = Module::parse(file, &tokens(&file.code));
    let imported = module.imports.iter().map(|import| &import.path);
    imported
        .chain(&module.referenced)
        .map(|path| resolve(scope, path))
        .map(|path| path.first().map_or("*", String::as_str).to_owned())
        .collect()
}

fn module_path(relative_path: &str) -> Path {
    let path = relative_path.trim_end_matches(".rs");
    let names = path.trim_end_matches("/mod").split('/');
    names.map(str::to_owned).collect()
}

/// Returns `path` from the crate root. A path into another crate ends up below `scope`, where it is always allowed.
fn resolve(scope: &Path, path: &Path) -> Path {
    let mut resolved = scope.clone();
    for name in path {
        match name.as_str() {
            "crate" => resolved.clear(),
            "super" => {
                resolved.pop();
            }
            "self" => {}
            _ => resolved.push(name.clone()),
        }
    }
    resolved
}
