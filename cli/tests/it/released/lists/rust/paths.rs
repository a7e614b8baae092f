//! Lists every path by which a program can name a public item, following re-exports and type aliases.
//!
//! A function is written as `path()`, a macro as `path!`, and a field as `Type.field`. The *members* of a type are its
//! fields, variants, methods and associated items.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::documentation::{Documentation, Item};

#[derive(Default)]
pub(super) struct PublicPaths {
    /// All paths, including hidden ones, and the members of a type under each of its paths.
    resolving: BTreeSet<String>,
    /// The documented paths, without members.
    documented: BTreeSet<String>,
    /// The documented members of each type, under the type's main path.
    members: BTreeMap<*const Value, Members>,
    /// The modules that are being visited. A module can re-export one of its ancestors.
    ancestors: Vec<*const Value>,
}

/// The members of a type under one of its paths. The fields are ordered so that the main path compares lowest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Members {
    is_outside_defining_library: bool,
    is_renamed: bool,
    depth: usize,
    entries: Vec<String>,
}

impl PublicPaths {
    pub(super) fn of(documentation: &Documentation) -> Self {
        let mut paths = Self::default();
        for root in documentation.roots() {
            paths.visit_children(root, root.name(), root.is_in_documented_library());
        }
        paths
    }

    /// Returns the paths that the documentation shows. Each member is listed only once.
    pub(super) fn documented(&self) -> BTreeSet<String> {
        let members = self.members.values().flat_map(|members| &members.entries);
        self.documented.iter().chain(members).cloned().collect()
    }

    pub(super) fn resolves(&self, path: &str) -> bool {
        self.resolving.contains(path)
    }

    fn visit_children(&mut self, module: Item<'_>, path: &str, is_documented: bool) {
        if self.ancestors.contains(&module.identity()) {
            return;
        }
        self.ancestors.push(module.identity());
        for child in module.children() {
            let is_documented = is_documented && !child.is_hidden();
            match (child.kind(), child.target()) {
                ("impl", _) => {}
                ("use", Some(target)) if child.is_glob() => self.visit_children(target, path, is_documented),
                ("use", Some(target)) => {
                    let path = join(path, child.name(), target.kind());
                    self.visit(target, &path, is_documented && !target.is_hidden());
                }
                (kind, _) => self.visit(child, &join(path, child.name(), kind), is_documented),
            }
        }
        self.ancestors.pop();
    }

    fn visit(&mut self, item: Item<'_>, path: &str, is_documented: bool) {
        self.resolving.insert(path.to_owned());
        if is_documented {
            self.documented.insert(path.to_owned());
        }
        if item.kind() == "module" {
            self.visit_children(item, path, is_documented);
        } else if let Some(aliased) = item.target() {
            self.visit(aliased, path, is_documented && !aliased.is_hidden());
        } else {
            let entries = self.visit_members(item, path);
            if is_documented {
                self.keep_main_path(item, path, entries);
            }
        }
    }

    /// Records that the members of `owner` resolve under `path`, and returns those that are not hidden.
    fn visit_members(&mut self, owner: Item<'_>, path: &str) -> Vec<String> {
        let mut shown = Vec::new();
        for member in owner.children() {
            let mut entries = Vec::new();
            if member.kind() == "impl" {
                entries.extend(self.visit_members(member, path));
            } else {
                let path = join(path, member.name(), member.kind());
                entries.extend(self.visit_members(member, &path));
                self.resolving.insert(path.clone());
                entries.push(path);
            }
            if !member.is_hidden() {
                shown.extend(entries);
            }
        }
        shown
    }

    fn keep_main_path(&mut self, owner: Item<'_>, path: &str, entries: Vec<String>) {
        let members = Members {
            is_outside_defining_library: path.split("::").next() != Some(owner.library_name()),
            is_renamed: path.rsplit("::").next() != Some(owner.name()),
            depth: path.matches("::").count(),
            entries,
        };
        if self.members.get(&owner.identity()).is_none_or(|known| members < *known) {
            self.members.insert(owner.identity(), members);
        }
    }
}

fn join(parent: &str, name: &str, kind: &str) -> String {
    match kind {
        "function" => format!("{parent}::{name}()"),
        "macro" => format!("{parent}::{name}!"),
        "struct_field" => format!("{parent}.{name}"),
        _ => format!("{parent}::{name}"),
    }
}
