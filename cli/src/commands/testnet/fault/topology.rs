//! Parses the arguments that select the links and nodes of a fault, and clock offsets.

use std::collections::BTreeSet;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::plan::Link;

use super::{LEADER, no_proxy_failure};
use crate::duration;

/// The nodes and links of the test network into which faults can be injected.
#[derive(Debug)]
pub(super) struct Topology {
    nodes: usize,
    /// The number of the node that `leader` stands for, if an argument uses that word.
    pub(super) leader: Option<usize>,
    /// The directed links that pass through the fault proxy, as `(from, to)` node numbers.
    links: BTreeSet<(usize, usize)>,
}

impl Topology {
    pub(super) fn new(nodes: usize, links: &[Link]) -> Self {
        Self { nodes, leader: None, links: links.iter().map(|link| (link.from, link.to)).collect() }
    }

    pub(super) fn covers_all_links(&self, links: &[(usize, usize)]) -> bool {
        !links.is_empty() && links.len() == self.links.len()
    }

    /// Parses a list of links such as `2 0-1 0:1`. An empty list selects all links.
    pub(super) fn parse_links(&self, texts: &[String]) -> Outcome<Vec<(usize, usize)>> {
        if self.links.is_empty() {
            return Err(no_proxy_failure());
        }
        if texts.is_empty() {
            return Ok(self.links.iter().copied().collect());
        }
        let mut wanted = BTreeSet::new();
        for text in texts {
            wanted.extend(self.parse_link(text)?);
        }
        Ok(wanted.into_iter().collect())
    }

    fn parse_link(&self, text: &str) -> Outcome<Vec<(usize, usize)>> {
        let pair = text.split_once(['-', ':', '>']);
        let Some((first, second)) = pair else {
            let node = self.parse_node(text)?;
            let own = self.links.iter().copied().filter(|(from, to)| *from == node || *to == node);
            return self.require_proxied(own.collect(), node);
        };
        let first = self.parse_node(first)?;
        let second = self.parse_node(second)?;
        if first == second {
            return Err(bad_target_failure(format!("{text:?} is not a link: it needs two nodes")));
        }
        let links =
            if text.contains('-') { vec![(first, second), (second, first)] } else { vec![(first, second)] };
        let known = links.into_iter().filter(|link| self.links.contains(link)).collect();
        self.require_proxied(known, first.max(second))
    }

    /// Returns `links`, or fails if the list is empty. An empty list means that the connections of `node`
    /// bypass the fault-injection proxy, so they cannot be disrupted.
    fn require_proxied(&self, links: Vec<(usize, usize)>, node: usize) -> Outcome<Vec<(usize, usize)>> {
        if links.is_empty() {
            return Err(bad_target_failure(format!(
                "node{node} joined later, so its links do not go through the proxy"
            )));
        }
        Ok(links)
    }

    /// Parses the groups of a partition, and returns the links between nodes that share no group. Unlisted
    /// nodes form one additional group.
    pub(super) fn links_between_groups(&self, texts: &[String]) -> Outcome<Vec<(usize, usize)>> {
        if self.links.is_empty() {
            return Err(no_proxy_failure());
        }
        let mut groups = Vec::with_capacity(texts.len());
        for text in texts {
            let mut group = BTreeSet::new();
            for number in text.split(',') {
                if !group
                    .insert(self.parse_node(number).map_err(|error| bad_groups_failure(error.to_string()))?)
                {
                    return Err(bad_groups_failure(format!("{text:?} names a node twice")));
                }
            }
            groups.push(group);
        }
        let rest = (0..self.nodes).filter(|node| !groups.iter().any(|group| group.contains(node)));
        groups.push(rest.collect());
        let is_together = |(from, to): &(usize, usize)| {
            groups.iter().any(|group| group.contains(from) && group.contains(to))
        };
        let between: Vec<_> = self.links.iter().copied().filter(|link| !is_together(link)).collect();
        if between.is_empty() {
            return Err(bad_groups_failure(
                "these groups leave every node connected to every other".to_owned(),
            ));
        }
        Ok(between)
    }

    /// Parses a list of nodes such as `2 node3`.
    pub(super) fn parse_nodes(&self, texts: &[String]) -> Outcome<Vec<usize>> {
        let nodes = texts.iter().map(|text| self.parse_node(text)).collect::<Outcome<BTreeSet<usize>>>()?;
        Ok(nodes.into_iter().collect())
    }

    /// Parses a list of nodes. An empty list selects all nodes.
    pub(super) fn parse_nodes_or_all(&self, texts: &[String]) -> Outcome<Vec<usize>> {
        if texts.is_empty() { Ok((0..self.nodes).collect()) } else { self.parse_nodes(texts) }
    }

    fn parse_node(&self, text: &str) -> Outcome<usize> {
        let number = text.trim();
        if let (LEADER, Some(leader)) = (number, self.leader) {
            return Ok(leader);
        }
        let number = number.strip_prefix("node").unwrap_or(number);
        let node: usize =
            number.parse().map_err(|_| bad_target_failure(format!("{text:?} is not a node's number")))?;
        if node < self.nodes {
            return Ok(node);
        }
        Err(bad_target_failure(format!(
            "there is no node {node}; the nodes are 0 to {}",
            self.nodes.saturating_sub(1)
        )))
    }
}

fn bad_target_failure(problem: String) -> Failure {
    Failure::usage(codes::PLACE, problem)
        .hint("specify nodes (2), links (0-1), or one direction of a link (0:1, from node0 to node1)")
}

fn bad_groups_failure(problem: String) -> Failure {
    Failure::usage(codes::GROUPS, problem).hint("specify groups of node numbers, for example: 0,1 2,3")
}

/// Parses a clock offset such as `+1h` or `-90s` into milliseconds.
pub(super) fn parse_clock_offset_ms(text: &str) -> Result<i64, String> {
    let text = text.trim();
    let (sign, amount) = match text.strip_prefix(['-', '−']) {
        Some(amount) => (-1, amount),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let time = duration::parse_positive(amount).map_err(|problem| {
        problem.replace(synod_node::config::Span::HINT, "write an offset such as +1h or -90s")
    })?;
    Ok(sign * i64::try_from(time.as_millis()).unwrap_or(i64::MAX))
}
