//! Normalises settings into the form in which the node compares and uses them.
//!
//! Users paste values with surrounding spaces, put several values into one list entry, and copy origins with
//! a trailing slash. A value that cannot be normalised is left unchanged, and [`super::check`] rejects it.

use super::Config;
use crate::rpc::hosts;

impl Config {
    pub(super) fn normalise(&mut self) {
        self.name = self.name.trim().to_owned();
        self.getwork.user = self.getwork.user.trim().to_owned();
        self.rpc.cors = normalise_list(&self.rpc.cors, |origin| {
            hosts::normalize_origin(origin).unwrap_or_else(|_| origin.to_owned())
        });
        for list in
            [&mut self.rpc.hosts, &mut self.rpc.trusted_proxies, &mut self.p2p.peers, &mut self.p2p.announce]
        {
            *list = normalise_list(list, str::to_owned);
        }
        let mut seen = std::collections::BTreeSet::new();
        // Keep duplicates with port 0, because each binds a different port.
        self.p2p.listen.retain(|address| address.port() == 0 || seen.insert(*address));
    }
}

/// Splits list entries at commas and whitespace, normalises each value, and removes duplicates.
fn normalise_list(list: &[String], normal: impl Fn(&str) -> String) -> Vec<String> {
    let values = list
        .iter()
        .flat_map(|entry| entry.split(|character: char| character == ',' || character.is_whitespace()));
    let mut seen = std::collections::BTreeSet::new();
    values.filter(|value| !value.is_empty()).map(normal).filter(|value| seen.insert(value.clone())).collect()
}
