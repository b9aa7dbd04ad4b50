//! Detects import cycles between the files of a crate. Files in a cycle cannot be read, moved or tested separately.
//!
//! An import counts against the file that defines the name: re-exports are followed, and a re-export is not itself an
//! import.

use std::collections::{BTreeMap, BTreeSet};

use crate::modules::{Import, Module, Path, joined, tokens};
use crate::source::{File, Tree};

/// Edges from file to file, each with the names that the first imports from the second.
type ImportGraph = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Crates whose top-level modules still form a cycle. Do not add entries.
const KNOWN_CYCLIC: &[&str] = &["tests/sim/src/lib.rs"];

/// The root of the process tests. Its top-level modules are subjects, not layers, and may use each other's fixtures.
const SUBJECTS: &str = "tests/process/main.rs";

/// Returns one violation per cycle, listing its files and the imports between them. If the files form no cycle, the
/// crate's top-level modules must not form one either.
pub fn import_cycles(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for root in tree.files.iter().filter(|file| is_root(&file.path)) {
        let graph = Crate::from_root(tree, root).import_graph();
        let files = cycles(&graph);
        violations.extend(files.iter().map(|cycle| describe_cycle(&graph, cycle)));
        if files.is_empty() && root.path != SUBJECTS && !KNOWN_CYCLIC.contains(&root.path.as_str()) {
            let modules = top_level_graph(&graph, root);
            violations.extend(
                cycles(&modules)
                    .iter()
                    .map(|cycle| describe_cycle(&modules, cycle)),
            );
        }
    }
    violations
}

/// Collapses the graph to the crate's top-level modules.
fn top_level_graph(graph: &ImportGraph, root: &File) -> ImportGraph {
    let dir = root.path.rsplit_once('/').map_or("", |(dir, _)| dir);
    let top_level = |file: &str| {
        let below = file.strip_prefix(dir).unwrap_or(file).trim_start_matches('/');
        let name = below.split('/').next().unwrap_or(below).trim_end_matches(".rs");
        format!("{dir}/{name}")
    };
    let mut modules = ImportGraph::new();
    for (file, imports) in graph {
        for (other, names) in imports
            .iter()
            .filter(|(other, _)| top_level(file) != top_level(other))
        {
            let imports = modules.entry(top_level(file)).or_default();
            imports
                .entry(top_level(other))
                .or_default()
                .extend(names.iter().cloned());
        }
    }
    modules
}

/// Returns true for the root file of a library or binary.
fn is_root(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    name == "lib.rs"
        || name == "main.rs" && path.contains("src/")
        || path.contains("/src/bin/")
        || path == SUBJECTS
}

/// The modules of one crate, by path.
struct Crate<'a> {
    modules: BTreeMap<Path, Module<'a>>,
}

impl<'a> Crate<'a> {
    fn from_root(tree: &'a Tree, root: &'a File) -> Crate<'a> {
        let mut found = Crate {
            modules: BTreeMap::new(),
        };
        let dir = root.path.rsplit_once('/').map_or("", |(dir, _)| dir);
        found.add_module(tree, root, Vec::new(), dir);
        found
    }

    /// Adds a file and the modules that it declares, whose files are in `dir`.
    fn add_module(&mut self, tree: &'a Tree, file: &'a File, path: Path, dir: &str) {
        // A harness is all test code, but the rule applies to it too.
        let only_tests = file.shipped.trim().is_empty();
        let words = tokens(if only_tests { &file.code } else { &file.shipped });
        let (module, declared) = Module::parse(file, &words);
        for name in declared {
            let below = format!("{dir}/{name}");
            let candidates = [format!("{below}.rs"), format!("{below}/mod.rs")];
            let child = tree.files.iter().find(|file| candidates.contains(&file.path));
            if let Some(child) = child {
                self.add_module(tree, child, joined(&path, &name), &below);
            }
        }
        self.modules.insert(path, module);
    }

    fn import_graph(&self) -> ImportGraph {
        let mut graph = ImportGraph::new();
        for (scope, module) in &self.modules {
            let import = module.imports.iter().filter(|import| !import.reexported);
            let everything = |import: &Import| import.name.is_none().then(|| joined(&import.path, "*"));
            let import = import.map(|import| everything(import).unwrap_or_else(|| import.path.clone()));
            for path in import.chain(module.referenced.iter().cloned()) {
                let Some(file) = self.defining_file(scope, &path, 0) else {
                    continue;
                };
                if file.path != module.file.path {
                    let imports = graph.entry(module.file.path.clone()).or_default();
                    let names = imports.entry(file.path.clone()).or_default();
                    names.extend(path.last().cloned());
                }
            }
        }
        graph
    }

    /// Returns the file that defines `path` as seen from the module `scope`. Returns `None` for items of other crates
    /// and for modules, since only the items imported from a module count.
    fn defining_file(&self, scope: &[String], path: &[String], depth: usize) -> Option<&'a File> {
        let (mut at, rest) = self.resolve_prefix(scope, path, depth)?;
        let mut rest = rest.iter();
        while let Some(name) = rest.next() {
            let below = joined(&at, name);
            if self.modules.contains_key(&below) {
                at = below;
                continue;
            }
            let module = self.modules.get(&at)?;
            if module.defined.contains(name) || name == "*" || depth > 9 {
                return Some(module.file);
            }
            let whole = |import: &Import| {
                let own = import.name.is_none().then_some(name);
                let tail = own.into_iter().chain(rest.as_slice());
                import.path.iter().chain(tail).cloned().collect::<Path>()
            };
            let candidates = module.imports.iter();
            let fitting = candidates.filter(|import| import.name.as_ref().is_none_or(|given| given == name));
            return fitting
                .filter_map(|import| self.defining_file(&at, &whole(import), depth + 1))
                .next();
        }
        None
    }

    /// Resolves the start of `path` as seen from `scope`. Returns that module and the rest of the path.
    fn resolve_prefix<'p>(
        &self,
        scope: &[String],
        path: &'p [String],
        depth: usize,
    ) -> Option<(Path, &'p [String])> {
        let supers = path.iter().take_while(|name| *name == "super").count();
        match path.first()?.as_str() {
            "crate" => Some((Vec::new(), &path[1..])),
            "self" => Some((scope.to_vec(), &path[1..])),
            "super" => Some((
                scope[..scope.len().checked_sub(supers)?].to_vec(),
                &path[supers..],
            )),
            first if self.modules.contains_key(&joined(scope, first)) => Some((scope.to_vec(), path)),
            first => {
                let known = &self.modules.get(scope)?.imports;
                let import = known
                    .iter()
                    .find(|import| import.name.as_deref() == Some(first))?;
                if depth > 9 || path.len() < 2 {
                    return None;
                }
                let (at, rest) = self.resolve_prefix(scope, &import.path, depth + 1)?;
                let module = rest.iter().fold(at, |at, name| joined(&at, name));
                self.modules.contains_key(&module).then_some((module, &path[1..]))
            }
        }
    }
}

/// Returns the strongly connected components that contain a cycle.
fn cycles(graph: &ImportGraph) -> Vec<BTreeSet<String>> {
    let reached = |from: &String| {
        let mut reached = BTreeSet::new();
        let mut stack = vec![from];
        while let Some(file) = stack.pop() {
            for next in graph.get(file).into_iter().flat_map(BTreeMap::keys) {
                if reached.insert(next.clone()) {
                    stack.push(next);
                }
            }
        }
        reached
    };
    let all: BTreeMap<_, _> = graph.keys().map(|file| (file, reached(file))).collect();
    let together = |file: &String| {
        let others = all[file].iter();
        others
            .filter(|other| all.get(other).is_some_and(|back| back.contains(file)))
            .cloned()
            .collect()
    };
    let found: BTreeSet<BTreeSet<String>> = all.keys().map(|file| together(file)).collect();
    found.into_iter().filter(|cycle| !cycle.is_empty()).collect()
}

fn describe_cycle(graph: &ImportGraph, cycle: &BTreeSet<String>) -> String {
    let mut message = format!("{} import each other in a circle:", cycle.len());
    for file in cycle {
        for (other, names) in graph[file].iter().filter(|(other, _)| cycle.contains(*other)) {
            let names: Vec<_> = names.iter().map(String::as_str).collect();
            message += &format!("\n  {file} takes {} from {other}", names.join(", "));
        }
    }
    message
}
