//! Lists every path at which the documentation shows an item, following re-exports and type aliases.
//!
//! A function is written as `path()`, a macro as `path!`, and a field as `Type.field`. The *members* of a type are its
//! fields, variants, methods and associated items.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::documentation::{Documentation, Item};

#[derive(Default)]
pub(super) struct PublicPaths {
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
        for root in documentation.roots().filter(|root| root.is_in_documented_library()) {
            paths.visit_children(root, root.name());
        }
        paths
    }

    /// Returns the paths that the documentation shows. Each member is listed only once.
    pub(super) fn documented(&self) -> BTreeSet<String> {
        let members = self.members.values().flat_map(|members| &members.entries);
        self.documented.iter().chain(members).cloned().collect()
    }

    fn visit_children(&mut self, module: Item<'_>, path: &str) {
        if self.ancestors.contains(&module.identity()) {
            return;
        }
        self.ancestors.push(module.identity());
        for child in module.children().into_iter().filter(|child| !child.is_hidden()) {
            match (child.kind(), child.target()) {
                ("impl", _) => {}
                ("use", Some(target)) if child.is_glob() => self.visit_children(target, path),
                ("use", Some(target)) => self.visit(target, &join(path, child.name(), target.kind())),
                (kind, _) => self.visit(child, &join(path, child.name(), kind)),
            }
        }
        self.ancestors.pop();
    }

    fn visit(&mut self, item: Item<'_>, path: &str) {
        if item.is_hidden() {
            return;
        }
        self.documented.insert(path.to_owned());
        if item.kind() == "module" {
            self.visit_children(item, path);
        } else if let Some(aliased) = item.target() {
            self.visit(aliased, path);
        } else {
            self.keep_main_path(item, path, documented_members(item, path));
        }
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

/// Returns the members of `owner` that are not hidden, as paths below `path`.
fn documented_members(owner: Item<'_>, path: &str) -> Vec<String> {
    let mut entries = Vec::new();
    for member in owner.children().into_iter().filter(|member| !member.is_hidden()) {
        if member.kind() == "impl" {
            entries.extend(documented_members(member, path));
        } else {
            let path = join(path, member.name(), member.kind());
            entries.extend(documented_members(member, &path));
            entries.push(path);
        }
    }
    entries
}

fn join(parent: &str, name: &str, kind: &str) -> String {
    match kind {
        "function" => format!("{parent}::{name}()"),
        "macro" => format!("{parent}::{name}!"),
        "struct_field" => format!("{parent}.{name}"),
        _ => format!("{parent}::{name}"),
    }
}
