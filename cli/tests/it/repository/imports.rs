//! Checks the architecture inside each crate: sibling modules do not import each other in a cycle, and the
//! commands do not import each other at all.
//!
//! The check reads the `crate::` and `super::` paths in the source text, and follows re-exports of a parent module. Test code
//! is left out.

use std::collections::{BTreeMap, BTreeSet};

use super::architecture::{PACKAGES, collect_rust_files, root};

/// The cycles that remain among the top-level modules of a crate. This list may only shrink.
const KNOWN_CYCLES: [(&str, &str); 13] = [
    ("ledger/types", "committee genesis rules"),
    ("ledger/types", "ethereum transaction"),
    ("ledger/types", "keys signature"),
    ("ledger/log", "frames marker open repair scan sealed"),
    ("vm", "frame interpreter journal machine tracer transaction"),
    ("consensus/core", "committee views"),
    ("consensus/core", "effects protocol"),
    ("node/api", "diagnosis types"),
    ("node/miner", "search worker"),
    ("node/pool", "eviction queue turns"),
    ("node", "config logging"),
    ("cli/client", "check node"),
    ("testnet", "atomic_replace folder listen plan ports process proxy"),
];

/// The modules of `node/src/driver`, from the lowest layer up. No module imports from a higher layer.
const DRIVER_LAYERS: [&str; 7] = [
    "abandoned check_ahead clock error ordering peer_clock peers recent stall stop supervisor tip_log views",
    "chain storage",
    "execution intake shared",
    "committee pow",
    "answers maintenance",
    "start",
    "future_blocks",
];

#[test]
fn no_crate_has_a_new_cycle_among_its_top_level_modules() {
    for (folder, ..) in PACKAGES {
        let known = KNOWN_CYCLES.iter().filter(|(of, _)| *of == folder);
        let known: BTreeSet<String> = known.map(|(_, cycle)| (*cycle).to_owned()).collect();
        assert_eq!(cycles(&Modules::read(folder).imports_below("crate")), known, "{folder}");
    }
}

#[test]
fn no_command_imports_another() {
    let imports = Modules::read("cli").imports_below("crate::commands");
    assert!(imports.contains_key("wallet"));
    for (command, imported) in imports {
        assert!(
            imported.is_empty(),
            "{command} imports {imported:?}: move the shared code out of `commands`"
        );
    }
}

#[test]
fn no_shared_module_of_the_cli_imports_a_command() {
    let imports = Modules::read("cli").imports_below("crate");
    assert!(imports["commands"].contains("paying"));
    for (module, imported) in imports {
        assert!(!imported.contains("commands"), "{module} imports a command");
    }
}

#[test]
fn the_driver_has_layers_and_no_cycle_at_any_depth() {
    let layer = |name: &str| {
        let found = DRIVER_LAYERS.iter().position(|layer| layer.split(' ').any(|module| module == name));
        found.unwrap_or_else(|| panic!("{name} is in no layer"))
    };
    let modules = Modules::read("node");
    for (importer, imported) in modules.imports_below("crate::driver") {
        for name in imported {
            assert!(layer(&name) <= layer(&importer), "{importer} imports {name} from a higher layer");
        }
    }
    assert!(modules.imports_below("crate::driver::committee")["wire"].contains("seat"));
    for parent in modules.paths.keys().filter(|module| module.starts_with("crate::driver")) {
        assert_eq!(cycles(&modules.imports_below(parent)), BTreeSet::new(), "{parent}");
    }
}

#[test]
fn a_cycle_through_a_nested_group_and_a_re_export_is_found() {
    let sources = [
        ("crate", "pub use b::{Other, Thing};"),
        ("crate::a", "fn make() -> crate::Thing {}"),
        ("crate::b", ""),
        ("crate::b::inner", "use super::super::{c::{X, Y as Z}, a::make};"),
        ("crate::c", ""),
    ];
    let modules = Modules { paths: sources.map(|(name, code)| (name.to_owned(), paths_in(code))).into() };
    assert_eq!(cycles(&modules.imports_below("crate")), ["a b".to_owned()].into());
}

/// The siblings that each module imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// The modules of one crate.
struct Modules {
    /// The paths that each module's code names, by the module's own path, such as `crate::driver::chain`.
    paths: BTreeMap<String, Vec<String>>,
}

impl Modules {
    fn read(folder: &str) -> Self {
        let directory = root().join(folder).join("src");
        let mut files = Vec::new();
        collect_rust_files(&directory, &mut files);
        let mut paths = BTreeMap::new();
        let mut left_out = Vec::new();
        for file in files {
            let name = file.strip_prefix(&directory).unwrap().with_extension("").display().to_string();
            let module = format!("crate::{}", name.replace('/', "::"));
            let module = module.trim_end_matches("::mod").trim_end_matches("::lib");
            let text = std::fs::read_to_string(&file).unwrap();
            for item in text.split("#[cfg(test)]\n").skip(1) {
                let declaration = item.lines().find(|line| !line.starts_with('#')).unwrap();
                if let Some((_, name)) = declaration.split_once("mod ") {
                    left_out.push(format!("{module}::{}::", name.trim_end_matches(';')));
                }
            }
            let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
            let code: Vec<&str> = lines.filter(|line| !line.trim_start().starts_with("//")).collect();
            paths.insert(module.to_owned(), paths_in(&code.join("\n")));
        }
        paths.retain(|module, _| !left_out.iter().any(|prefix| format!("{module}::").starts_with(prefix)));
        Self { paths }
    }

    /// Returns the imports among the direct children of a module. A child's own submodules count as part of the child.
    fn imports_below(&self, parent: &str) -> Imports {
        let prefix = format!("{parent}::");
        let child = |module: &str| Some(module.strip_prefix(&prefix)?.split("::").next()?.to_owned());
        let mut imports = Imports::new();
        for (module, paths) in &self.paths {
            let Some(importer) = child(module) else { continue };
            let children = paths.iter().filter_map(|path| child(&self.resolve(module, path)));
            imports.entry(importer.clone()).or_default().extend(children.filter(|name| *name != importer));
        }
        imports
    }

    /// Returns the module to which a path leads that is written in the module `from`.
    fn resolve(&self, from: &str, path: &str) -> String {
        let mut module = from.to_owned();
        // A glob import ends with an empty name.
        for name in path.split_terminator("::") {
            let child = format!("{module}::{name}");
            module = match name {
                "crate" => name.to_owned(),
                "super" => module.rsplit_once("::").map_or("crate", |(parent, _)| parent).to_owned(),
                _ if self.paths.contains_key(&child) => child,
                _ => return self.re_exported_from(&module, name).unwrap_or(module),
            };
        }
        module
    }

    /// Returns the child from which a module imports an item.
    fn re_exported_from(&self, module: &str, item: &str) -> Option<String> {
        let path = self.paths[module].iter().find(|path| path.rsplit("::").next() == Some(item))?;
        let path = path.trim_start_matches("self::").trim_start_matches(&format!("{module}::"));
        let child = format!("{module}::{}", path.split("::").next()?);
        self.paths.contains_key(&child).then_some(child)
    }
}

/// Returns the paths that a piece of code names. Groups such as `a::{b, c::{d, e}}` are expanded.
fn paths_in(code: &str) -> Vec<String> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && !"_:".contains(letter);
    let mut paths = Vec::new();
    let mut open_groups: Vec<&str> = Vec::new();
    for piece in code.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        if piece.ends_with("::{") {
            open_groups.push(word);
        } else if word.contains("::") || !word.is_empty() && !open_groups.is_empty() {
            paths.push(open_groups.concat() + word);
        }
        if piece.ends_with('}') {
            open_groups.pop();
        }
    }
    paths
}

/// Returns each group of modules that import each other, as names in alphabetical order.
fn cycles(imports: &Imports) -> BTreeSet<String> {
    let reachable: BTreeMap<&str, _> =
        imports.keys().map(|module| (module.as_str(), reachable_from(imports, module))).collect();
    let mut cycles = BTreeSet::new();
    for (module, reached) in &reachable {
        let members: Vec<&str> =
            reached.iter().copied().filter(|other| reachable[other].contains(module)).collect();
        if !members.is_empty() {
            cycles.insert(members.join(" "));
        }
    }
    cycles
}

fn reachable_from<'a>(imports: &'a Imports, start: &'a str) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(module) = pending.pop() {
        for imported in &imports[module] {
            if reached.insert(imported.as_str()) {
                pending.push(imported);
            }
        }
    }
    reached
}
