//! Checks the public Rust paths against `rust.txt`.
//!
//! A release promises the paths that its documentation shows. They must keep resolving in a build without features, even
//! if a later release hides them. The check compares names, not signatures or trait implementations.

mod documentation;
mod paths;

use self::documentation::Documentation;
use self::paths::PublicPaths;

/// One documented entry of each kind. If they are not found, the check has probably misread rustdoc's output.
const DOCUMENTED_SAMPLES: [&str; 4] = [
    "synod_client::Client::connect()",
    "synod_client::ErrorKind::Pending",
    "synod_client::Payment.amount",
    "synod_types::Height.0",
];
const HIDDEN_SAMPLE: &str = "synod_client::codes::USAGE";

#[test]
#[ignore = "builds the documentation: .ci/run runs it"]
fn released_rust_paths_keep_resolving() {
    let paths = PublicPaths::of(&Documentation::build());
    let documented = paths.documented();
    for sample in DOCUMENTED_SAMPLES {
        assert!(
            documented.contains(sample),
            "{sample} is not documented; has rustdoc's JSON format changed?"
        );
    }
    assert!(
        paths.resolves(HIDDEN_SAMPLE) && !documented.contains(HIDDEN_SAMPLE),
        "{HIDDEN_SAMPLE} is not a hidden item; has rustdoc's JSON format changed?"
    );
    super::assert_list_is_compatible("rust.txt", &documented, |entry| paths.resolves(entry));
}
