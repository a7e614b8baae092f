//! Embeds the player's files, which both the standalone page of `--html` and the playground use.

use synod_sim::scene::Story;

pub(in crate::commands::sim) const STYLE: &str = include_str!("player.css");

/// The player's JavaScript modules with their file names. Each module comes after those that it imports.
pub(in crate::commands::sim) const MODULES: [(&str, &str); 7] = [
    ("dom.js", include_str!("dom.js")),
    ("frames.js", include_str!("frames.js")),
    ("values.js", include_str!("values.js")),
    ("curves.js", include_str!("curves.js")),
    ("messages.js", include_str!("messages.js")),
    ("picture.js", include_str!("picture.js")),
    ("player.js", include_str!("player.js")),
];

/// Builds the HTML page that replays the recorded simulations in `stories`. Their data is inserted into the
/// page template last, so that its text cannot be mistaken for a template placeholder.
pub(super) fn standalone_page(stories: &[Story]) -> String {
    let stories = serde_json::to_string(stories).expect("stories serialize").replace('<', "\\u003c");
    include_str!("player.html")
        .replace("/* style */", STYLE)
        .replace("/* player */", &bundled_script())
        .replace("/* stories */", &stories)
}

/// Joins the modules into one, because a single file can import nothing. Each import must fit on one line, and
/// top-level names must be unique across the modules.
fn bundled_script() -> String {
    let sources = MODULES.iter().map(|(_, source)| *source).chain([include_str!("standalone.js")]);
    let lines = sources.flat_map(str::lines).filter(|line| !line.starts_with("import "));
    lines.collect::<Vec<_>>().join("\n")
}
