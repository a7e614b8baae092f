//! Builds and reads rustdoc's JSON for the workspace's libraries. The format is unstable, and only this file knows it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// The places where an item lists its children.
const CHILD_LISTS: [&str; 9] = [
    "/inner/module/items",
    "/inner/trait/items",
    "/inner/impl/items",
    "/inner/enum/impls",
    "/inner/enum/variants",
    "/inner/struct/impls",
    "/inner/struct/kind/plain/fields",
    "/inner/struct/kind/tuple",
    "/inner/variant/kind/struct/fields",
];

/// All public items of the workspace's libraries, including the hidden ones.
pub(super) struct Documentation {
    libraries: BTreeMap<String, Library>,
}

struct Library {
    json: Value,
    /// False if the manifest says `doc = false`.
    is_documented: bool,
    /// The id of each of the library's own items, by the [`definition_key`] with which other libraries refer to it.
    ids: BTreeMap<String, String>,
}

/// A module, a type, a function, a field, a re-export or any other item.
#[derive(Clone, Copy)]
pub(super) struct Item<'a> {
    documentation: &'a Documentation,
    library: &'a Library,
    json: &'a Value,
}

impl Documentation {
    pub(super) fn build() -> Self {
        // Only the output goes to a new directory, so it is never stale and leaves the HTML alone. The build directory
        // stays the same, because the dependencies have already been checked there.
        let output = tempfile::tempdir().unwrap();
        let build_directory = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap();
        run(cargo("doc --workspace --all-features --lib --no-deps --locked")
            .env("CARGO_TARGET_DIR", output.path())
            .env("CARGO_BUILD_BUILD_DIR", build_directory)
            .env("RUSTDOC", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/released/lists/rust/rustdoc.sh"))
            .env("RUSTDOCFLAGS", "-Z unstable-options --output-format json --document-hidden-items"));

        let metadata = run(&mut cargo("metadata --no-deps --format-version 1"));
        let metadata: Value = serde_json::from_slice(&metadata).unwrap();
        let packages = metadata["packages"].as_array().unwrap();
        let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
        let mut libraries = BTreeMap::new();
        for target in targets.filter(|target| target["kind"][0] == "lib") {
            let name = target["name"].as_str().unwrap();
            let file = output.path().join(format!("doc/{name}.json"));
            libraries.insert(name.to_owned(), Library::read(&file, target["doc"] == true));
        }
        Self { libraries }
    }

    /// Returns the root module of each library.
    pub(super) fn roots(&self) -> impl Iterator<Item = Item<'_>> {
        self.libraries.values().map(|library| {
            let id = expected(library.json.get("root"), "root module");
            expected(self.item(library, &id.to_string()), "root module")
        })
    }

    fn item<'a>(&'a self, library: &'a Library, id: &str) -> Option<Item<'a>> {
        let json = library.json["index"].get(id)?;
        Some(Item { documentation: self, library, json })
    }
}

impl Library {
    fn read(file: &Path, is_documented: bool) -> Self {
        let bytes = std::fs::read(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let json: Value = serde_json::from_slice(&bytes).unwrap();
        let summaries = expected(json["paths"].as_object(), "table of paths");
        let own = summaries.iter().filter(|(_, summary)| summary["crate_id"] == 0);
        let ids = own.map(|(id, summary)| (definition_key(summary), id.clone())).collect();
        Self { json, is_documented, ids }
    }
}

impl<'a> Item<'a> {
    /// Returns rustdoc's name for this kind of item, such as `module`, `use` or `struct_field`.
    pub(super) fn kind(self) -> &'a str {
        let inner = self.json["inner"].as_object().and_then(|inner| inner.keys().next());
        expected(inner.map(String::as_str).or(self.json["inner"].as_str()), "kind of item")
    }

    pub(super) fn name(self) -> &'a str {
        expected(self.json["name"].as_str().or(self.details()["name"].as_str()), "name of an item")
    }

    /// Returns the name of the library that defines the item.
    pub(super) fn library_name(self) -> &'a str {
        let root = self.library.json["root"].to_string();
        expected(self.library.json["index"][root]["name"].as_str(), "name of a library")
    }

    /// Returns a value that is equal only for the same item.
    pub(super) fn identity(self) -> *const Value {
        self.json
    }

    pub(super) fn is_in_documented_library(self) -> bool {
        self.library.is_documented
    }

    pub(super) fn is_hidden(self) -> bool {
        let attributes = expected(self.json["attrs"].as_array(), "attributes");
        attributes.iter().any(|attribute| attribute["other"] == "#[doc(hidden)]")
    }

    pub(super) fn is_glob(self) -> bool {
        self.details()["is_glob"] == true
    }

    /// Returns the item that a re-export or a type alias names, unless it is defined outside the workspace.
    pub(super) fn target(self) -> Option<Self> {
        let id = match self.kind() {
            "use" => &self.details()["id"],
            "type_alias" => &self.details()["type"]["resolved_path"]["id"],
            _ => return None,
        };
        let id = id.to_string();
        let summary = &self.library.json["paths"][&id];
        if summary.is_null() || summary["crate_id"] == 0 {
            return self.documentation.item(self.library, &id);
        }
        let library = self.documentation.libraries.get(summary["path"][0].as_str()?)?;
        self.documentation.item(library, library.ids.get(&definition_key(summary))?)
    }

    /// Returns the items of a module, a trait or an `impl` block, or the fields, variants and inherent `impl` blocks of a type.
    pub(super) fn children(self) -> Vec<Self> {
        let ids = CHILD_LISTS.iter().filter_map(|list| self.json.pointer(list)?.as_array()).flatten();
        let children = ids.filter_map(|id| self.documentation.item(self.library, &id.to_string()));
        children.filter(|child| child.json["inner"]["impl"]["trait"].is_null()).collect()
    }

    fn details(self) -> &'a Value {
        &self.json["inner"][self.kind()]
    }
}

/// Returns an item's kind, and the path at which it is defined.
fn definition_key(summary: &Value) -> String {
    format!("{} {}", summary["kind"], summary["path"])
}

fn expected<T>(value: Option<T>, what: &str) -> T {
    value.unwrap_or_else(|| panic!("rustdoc's JSON has no {what}; adapt {} to its new format", file!()))
}

fn cargo(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO"));
    command.args(arguments.split(' ')).current_dir(env!("CARGO_MANIFEST_DIR"));
    // Cargo has set these variables for the test. Some build scripts watch them, and would run again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") || text == "OUT_DIR" {
            command.env_remove(&name);
        }
    }
    command
}

fn run(command: &mut Command) -> Vec<u8> {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}
