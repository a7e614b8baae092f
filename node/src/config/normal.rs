//! Brings settings into the form in which the node compares and uses them.
//!
//! People paste values with spaces around them, write several into one entry of a list, and copy an origin with a slash
//! at its end. A value that has no such form stays as it is, and [`super::check`] refuses it.

use super::Config;
use crate::rpc::hosts;

impl Config {
    pub(super) fn normalise(&mut self) {
        self.name = self.name.trim().to_owned();
        self.getwork.user = self.getwork.user.trim().to_owned();
        self.rpc.cors =
            entries(&self.rpc.cors, |origin| hosts::origin(origin).unwrap_or_else(|_| origin.to_owned()));
        for list in [&mut self.rpc.hosts, &mut self.p2p.peers, &mut self.p2p.announce] {
            *list = entries(list, str::to_owned);
        }
        let mut seen = std::collections::BTreeSet::new();
        // Port 0 is another port each time.
        self.p2p.listen.retain(|address| address.port() == 0 || seen.insert(*address));
    }
}

/// The values in a list, each once. Commas and spaces separate them.
fn entries(list: &[String], normal: impl Fn(&str) -> String) -> Vec<String> {
    let values = list.iter().flat_map(|entry| entry.split(|one: char| one == ',' || one.is_whitespace()));
    let mut seen = std::collections::BTreeSet::new();
    values.filter(|value| !value.is_empty()).map(normal).filter(|value| seen.insert(value.clone())).collect()
}
