//! Checks the public Rust paths against `rust.txt`.
//!
//! A release promises the paths that the documentation of the three libraries for users shows in a build without
//! features. The check compares names, not signatures or trait implementations.

mod documentation;
mod paths;

use self::documentation::Documentation;
use self::paths::PublicPaths;

/// One documented entry of each kind. If they are not found, the check has probably misread rustdoc's output.
const DOCUMENTED_SAMPLES: [&str; 5] = [
    "synod_client::codes::USAGE",
    "synod_client::Client::connect()",
    "synod_client::ErrorKind::Pending",
    "synod_client::Payment.amount",
    "synod_types::Height.0",
];
const HIDDEN_SAMPLE: &str = "synod_client::node::Node";

#[test]
#[ignore = "builds the documentation: .ci/run runs it"]
fn released_rust_paths_stay_documented() {
    let documented = PublicPaths::of(&Documentation::build()).documented();
    for sample in DOCUMENTED_SAMPLES {
        assert!(
            documented.contains(sample),
            "{sample} is not documented; has rustdoc's JSON format changed?"
        );
    }
    assert!(
        !documented.contains(HIDDEN_SAMPLE),
        "{HIDDEN_SAMPLE} is not a hidden item; has rustdoc's JSON format changed?"
    );
    super::assert_list_is_compatible("rust.txt", &documented, |_| false);
}
