//! Links library addresses into a contract's bytecode.
//!
//! Unlinked bytecode has a 20-byte placeholder wherever it needs a library's address:
//!
//! ```text
//! __$9a8c…c1$__        34 digits of the Keccak-256 of file:Library
//! __a.sol:Math______   the name itself, cut to 36 characters, by solc before 0.5
//! ```

use alloy_primitives::{Address, hex, keccak256};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Bytes;

use super::argument::Addresses;
use super::compiler::Code;
use crate::text::{escape_line, shell_quote};

/// The length of an address in hex digits.
const DIGITS: usize = 40;
/// The maximum length of a library name in the placeholders of solc versions before 0.5.
const NAME_LENGTH: usize = 36;

/// A deployed library, given on the command line as `NAME=ADDRESS`.
#[derive(Debug, Clone, PartialEq)]
pub struct Library {
    /// The library's plain or qualified name, such as `Math` or `contracts/Math.sol:Math`.
    pub name: String,
    /// The address at which the library is deployed.
    pub address: Address,
}

/// A placeholder for a library's address.
#[derive(Debug, PartialEq)]
struct Mark {
    /// The placeholder's offset in the bytecode, in hex digits.
    at: usize,
    text: String,
    /// The library's `file:Library` name, or the placeholder's own text if the name is unknown.
    name: String,
}

impl Library {
    /// Parses `NAME=ADDRESS`, or `FILE:NAME:ADDRESS` as forge writes it.
    ///
    /// # Errors
    /// Fails if `text` has neither form, or if the address cannot be resolved.
    pub fn parse(text: &str, addresses: &dyn Addresses) -> Outcome<Self> {
        let bad = |problem: String| {
            Failure::usage(codes::BAD_LIBRARY, problem)
                .hint("write --libraries NAME=ADDRESS, one for each library")
        };
        let with_colon = || text.rsplit_once(':').filter(|(_, address)| address.starts_with("0x"));
        let (name, address) = text
            .split_once('=')
            .or_else(with_colon)
            .ok_or_else(|| bad(format!("{text:?} has no library address")))?;
        let address = addresses
            .address(address.trim())
            .map_err(|problem| bad(format!("{}: {problem}", escape_line(name))))?;
        Ok(Self { name: name.trim().to_owned(), address })
    }

    /// Returns true if the placeholder `mark` refers to this library.
    fn matches_placeholder(&self, mark: &Mark) -> bool {
        self.name == mark.name
            || self.name == unqualified_name(&mark.name)
            || self.has_placeholder_text(&mark.text)
    }

    fn has_placeholder_text(&self, text: &str) -> bool {
        placeholder_of(&self.name) == text
            || legacy_placeholder_name(text) == Some(truncate_to_legacy_length(&self.name))
    }
}

/// Returns the bytecode with the libraries' addresses filled in. `known` lists the `file:Name`s that
/// placeholders may refer to.
///
/// # Errors
/// Fails if a required library is missing, or if a given library is unused or ambiguous.
pub(super) fn link(contract: &str, code: &Code, libraries: &[Library], known: &[String]) -> Outcome<Bytes> {
    let mut digits = code.digits.clone();
    let marks = find_placeholders(code, known);
    let needed = needed_libraries(&marks);
    for library in libraries {
        require_unique_match(contract, library, &marks, &needed)?;
    }
    let missing: Vec<&str> = needed
        .iter()
        .filter(|name| {
            !marks.iter().any(|mark| {
                mark.name == **name && libraries.iter().any(|library| library.matches_placeholder(mark))
            })
        })
        .copied()
        .collect();
    if !missing.is_empty() {
        return Err(unlinked_error(contract, &missing, &needed));
    }
    for mark in &marks {
        let mut meant = libraries
            .iter()
            .filter(|library| library.matches_placeholder(mark))
            .map(|library| library.address);
        let first = meant.next().unwrap_or_default();
        if meant.any(|other| other != first) {
            let name = unambiguous_name(&mark.name, &needed);
            return Err(Failure::usage(codes::BAD_LIBRARY, format!("{name} is given with two addresses"))
                .hint("write --libraries NAME=ADDRESS once for each library"));
        }
        let address = hex::encode(first);
        digits.replace_range(mark.at..mark.at + mark.text.len(), &address);
    }
    hex::decode(&digits).map(Bytes::from).map_err(|error| {
        Failure::usage(
            codes::BAD_ARTIFACT,
            format!("the bytecode of {} is not hex: {error}", escape_line(contract)),
        )
    })
}

fn find_placeholders(code: &Code, known: &[String]) -> Vec<Mark> {
    let digits = code.digits.as_str();
    let text = |at: usize| digits.get(at..digits.len().min(at.saturating_add(DIGITS))).unwrap_or_default();
    let mut marks = Vec::new();
    for (file, libraries) in &code.links {
        for (library, places) in libraries {
            let places = places.iter().map(|place| place.start.saturating_mul(2));
            // Keep any address that the compiler has already linked.
            let open = places.filter(|at| text(*at).len() == DIGITS && text(*at).contains('_'));
            let name = format!("{file}:{library}");
            marks.extend(open.map(|at| Mark { at, text: text(at).to_owned(), name: name.clone() }));
        }
    }
    // Some formats list no link references, so also scan the bytecode for placeholders.
    let mut from = 0;
    while let Some(at) = digits.get(from..).and_then(|rest| rest.find("__")).map(|found| from + found) {
        if !marks.iter().any(|mark| mark.at == at) {
            let text = text(at);
            let named = known.iter().find(|name| placeholder_of(name) == text).cloned();
            let name = named.or_else(|| legacy_placeholder_name(text).map(str::to_owned));
            let name = name.unwrap_or_else(|| text.trim_matches('_').to_owned());
            marks.push(Mark { at, text: text.to_owned(), name });
        }
        from = at + text(at).len();
    }
    marks
}

/// Returns the distinct library names that the placeholders refer to.
fn needed_libraries(marks: &[Mark]) -> Vec<&str> {
    let mut names: Vec<&str> = marks.iter().map(|mark| mark.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Rejects a library that the contract does not use, or whose name matches several libraries.
fn require_unique_match(contract: &str, library: &Library, marks: &[Mark], needed: &[&str]) -> Outcome<()> {
    let mut meant: Vec<&str> = marks
        .iter()
        .filter(|mark| library.matches_placeholder(mark))
        .map(|mark| mark.name.as_str())
        .collect();
    meant.sort_unstable();
    meant.dedup();
    let contract = escape_line(contract);
    let name = escape_line(&library.name);
    match meant.len() {
        0 => {
            let failure =
                Failure::usage(codes::NO_LIBRARY, format!("{contract} uses no library called {name}"));
            Err(if needed.is_empty() {
                failure.hint("leave out --libraries")
            } else {
                failure.hint(format!("it uses {}", format_names(needed, needed)))
            })
        }
        1 => Ok(()),
        _ => Err(Failure::usage(
            codes::WHICH_LIBRARY,
            format!("{contract} uses several libraries called {name}"),
        )
        .hint(format!("name each one with its file: {}", format_names(&meant, needed)))),
    }
}

fn unlinked_error(contract: &str, missing: &[&str], needed: &[&str]) -> Failure {
    let flags = missing
        .iter()
        .map(|name| format!("--libraries {}=ADDRESS", shell_quote(unambiguous_name(name, needed))));
    let flags = flags.collect::<Vec<_>>().join(" ");
    let message = format!(
        "{} uses libraries without a given address: {}",
        escape_line(contract),
        format_names(missing, needed)
    );
    Failure::usage(codes::UNLINKED, message).hint(format!("deploy them first, then add {flags}"))
}

fn format_names(names: &[&str], among: &[&str]) -> String {
    names.iter().map(|name| unambiguous_name(name, among)).collect::<Vec<_>>().join(", ")
}

/// Returns a library's name, qualified with its file only if another library has the same name.
fn unambiguous_name(name: &str, among: &[&str]) -> String {
    let alike = among.iter().filter(|other| unqualified_name(other) == unqualified_name(name)).count();
    escape_line(if alike > 1 { name } else { unqualified_name(name) }).into_owned()
}

fn unqualified_name(name: &str) -> &str {
    name.rsplit(':').next().unwrap_or(name)
}

fn placeholder_of(name: &str) -> String {
    format!("__${}$__", &hex::encode(keccak256(name))[..34])
}

/// Extracts the library name from a placeholder of a solc version before 0.5.
fn legacy_placeholder_name(text: &str) -> Option<&str> {
    text.strip_prefix("__").filter(|rest| !rest.starts_with('$')).map(|rest| rest.trim_end_matches('_'))
}

fn truncate_to_legacy_length(name: &str) -> &str {
    name.get(..NAME_LENGTH).unwrap_or(name).trim_end_matches('_')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contracts::compiler::{LinkReference, Links};
    use crate::contracts::interface::tests::Nobody;

    const MATH: &str = "contracts/Math.sol:Math";
    const OTHER: &str = "vendor/Math.sol:Math";

    fn library(name: &str, byte: u8) -> Library {
        Library { name: name.to_owned(), address: Address::repeat_byte(byte) }
    }

    fn code(marks: &[&str]) -> Code {
        Code { digits: format!("60{}00", marks.join("61")), links: Links::new() }
    }

    fn linked(bytes: &[u8]) -> Bytes {
        let mut code = vec![0x60];
        for (index, byte) in bytes.iter().enumerate() {
            if index > 0 {
                code.push(0x61);
            }
            code.extend([*byte; 20]);
        }
        code.push(0);
        code.into()
    }

    #[test]
    fn old_and_new_solc_placeholders_are_linked() {
        // As `solc` 0.8 prints it for this name.
        let new = placeholder_of(MATH);
        assert_eq!((new.len(), &new[..3]), (40, "__$"));
        let old = format!("__{:_<38}", MATH);
        for mark in [&new, &old] {
            for name in [MATH, "Math"] {
                let known = [MATH.to_owned()];
                let filled = link("Box", &code(&[mark, mark]), &[library(name, 7)], &known).unwrap();
                assert_eq!(filled, linked(&[7, 7]), "{mark} {name}");
            }
            // Without a list of names, the full name is recognised by its placeholder.
            assert_eq!(link("Box", &code(&[mark]), &[library(MATH, 7)], &[]).unwrap(), linked(&[7]));
        }
    }

    #[test]
    fn link_references_in_the_artifact_name_the_libraries_to_link() {
        let places = [("Math".to_owned(), vec![LinkReference { start: 1 }])].into();
        let links = Links::from([("contracts/Math.sol".to_owned(), places)]);
        let code = Code { links, ..code(&[&placeholder_of(MATH)]) };
        let error = link("Box", &code, &[], &[]).unwrap_err();
        assert_eq!(error.to_string(), "Box uses libraries without a given address: Math");
        assert_eq!(error.next_step(), Some("deploy them first, then add --libraries Math=ADDRESS"));
        assert_eq!(link("Box", &code, &[library("Math", 7)], &[]).unwrap(), linked(&[7]));
        let filled = Code { digits: hex::encode(linked(&[9])), ..code };
        assert_eq!(link("Box", &filled, &[], &[]).unwrap(), linked(&[9]), "the compiler knew the address");
    }

    #[test]
    fn missing_unused_and_ambiguous_libraries_are_reported() {
        let known = [MATH.to_owned(), OTHER.to_owned()];
        let both = code(&[&placeholder_of(MATH), &placeholder_of(OTHER)]);
        let link_error = |libraries: &[Library]| {
            let error = link("Box", &both, libraries, &known).unwrap_err();
            format!("{} {error} {}", error.code(), error.next_step().unwrap())
        };
        let missing = link_error(&[library(MATH, 1)]);
        assert!(
            missing.starts_with("unlinked ") && missing.contains(OTHER) && !missing.contains(MATH),
            "{missing}"
        );
        let unclear = link_error(&[library("Math", 1)]);
        assert!(unclear.starts_with("which_library ") && unclear.contains(OTHER), "{unclear}");
        assert!(link_error(&[library("Maths", 1)]).starts_with("no_library "));
        let twice =
            link("Box", &code(&[&placeholder_of(MATH)]), &[library(MATH, 1), library("Math", 2)], &known);
        assert_eq!(twice.unwrap_err().to_string(), "Math is given with two addresses");
        let all = [library(OTHER, 2), library(MATH, 1)];
        assert_eq!(link("Box", &both, &all, &known).unwrap(), linked(&[1, 2]));
        // The name is unknown, so the message shows the placeholder.
        let unknown = link("Box", &code(&[&placeholder_of(MATH)]), &[], &[]).unwrap_err().to_string();
        assert!(unknown.ends_with(placeholder_of(MATH).trim_matches('_')), "{unknown}");
    }

    #[test]
    fn library_arguments_are_parsed_in_solc_and_forge_syntax() {
        let address = "0x0707070707070707070707070707070707070707";
        for (text, name) in
            [("Math=", "Math"), ("a/Math.sol:Math=", "a/Math.sol:Math"), ("a.sol:Math:", "a.sol:Math")]
        {
            assert_eq!(Library::parse(&format!("{text}{address}"), &Nobody).unwrap(), library(name, 7));
        }
        for text in ["Math", "Math=nobody", address] {
            assert_eq!(Library::parse(text, &Nobody).unwrap_err().code(), "bad_library", "{text}");
        }
    }
}
