//! Saves the peers of a newer invitation in `node.toml`, and keeps the file's comments.

use std::io;
use std::path::Path;

use serde::Deserialize;
use synod_files::read;
use synod_files::write::{Existing, write_private};
use toml::Spanned;

use super::Config;
use super::load::FILE_LIMIT;

/// A partial view of `node.toml`, used to find the position of `p2p.peers` in the text.
#[derive(Deserialize)]
struct File {
    p2p: Option<Section>,
}

#[derive(Deserialize)]
struct Section {
    peers: Option<Spanned<Vec<String>>>,
}

/// Adds peers to `p2p.peers` in the file at `path`. The file is left untouched if it already lists them all.
///
/// # Errors
/// Fails if the file cannot be read, parsed or written.
pub fn save_peers(path: &Path, peers: &[String]) -> io::Result<()> {
    let path = path.canonicalize()?;
    let text = read::read_text(&path, FILE_LIMIT).map_err(io::Error::other)?;
    let Some(extended) = with_peers(&read::toml(&text), peers).map_err(io::Error::other)? else {
        return Ok(());
    };
    // The file may hold the getwork password, so it is private until it gets its former mode back.
    let permissions = path.metadata()?.permissions();
    write_private(&path, extended.as_bytes(), Existing::Replace)?;
    // Some file systems have no modes.
    let _ = std::fs::set_permissions(&path, permissions);
    Ok(())
}

fn with_peers(text: &str, peers: &[String]) -> Result<Option<String>, toml::de::Error> {
    let mut p2p = toml::from_str::<Config>(text)?.p2p;
    let known = p2p.peers.len();
    if !p2p.add_peers(peers) {
        return Ok(None);
    }
    let mut items = String::new();
    for peer in &p2p.peers[..p2p.peers.len() - known] {
        items += &format!("\n    {},", toml::Value::from(peer.as_str()));
    }
    let extended = match toml::from_str::<File>(text)?.p2p.and_then(|section| section.peers) {
        Some(list) => {
            let (through_bracket, rest) = text.split_at(list.span().start + 1);
            format!("{through_bracket}{items}\n{}", rest.trim_start_matches(['\r', '\n']))
        }
        None => super::load::with_setting(text, "[p2p]", &format!("peers = [{items}\n]")),
    };
    toml::from_str::<Config>(&extended)?;
    Ok(Some(extended))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_peers_are_added_once_and_comments_are_preserved() {
        let peers = ["new".to_owned(), "old".to_owned()];
        for text in
            ["[p2p]\npeers = [\n\"old\", # mine\n]", "p2p.peers = [] # mine", "[p2p] # mine", "# mine"]
        {
            let extended = with_peers(text, &peers).unwrap().unwrap();
            assert_eq!(toml::from_str::<Config>(&extended).unwrap().p2p.peers, peers);
            assert!(extended.contains("# mine"), "{extended}");
            assert_eq!(with_peers(&extended, &peers).unwrap(), None);
        }
    }
}
