//! Applies a batch: finds every key, changes the shape where leaves are added or removed, and hashes the
//! touched nodes.
//!
//! **Memory latency** is most of the cost in a large trie, so nothing here waits for one node at a time. The
//! paths of a batch do not depend on each other: they all advance together, one level at a time, so their
//! cache misses overlap. On the way each node's hashes are copied into a list. The batch is hashed in that
//! list, without cache misses, and the result is then written back.
//!
//! **Two halves.** Nothing changes until both halves of the trie are searched and hashed, so two threads can
//! work on a large batch, one below each child of the root. If a leaf is added or removed, the shape changes
//! first, then the trie is searched again and hashed.

use synod_types::B256;
use synod_types::hash::{compress_each, digest_of};

use super::{Change, Leaf, Link, Slot, Trie, bit, hash};
use crate::beside::beside;

/// Below this many changes a thread costs more than it saves. (Small in tests, so that they cover both
/// cases.)
const WORTH_A_THREAD: usize = if cfg!(test) { 8 } else { 512 };

impl Trie {
    /// Applies a batch and returns its inverse, which names the keys that really changed.
    ///
    /// # Panics
    /// When two changes have the same key.
    pub fn apply(&mut self, batch: &[Change]) -> Vec<Change> {
        let mut sorted = batch.to_vec();
        sorted.sort_unstable_by_key(|change| change.key);
        assert!(sorted.windows(2).all(|pair| pair[0].key != pair[1].key), "a key is named twice in a batch");
        let mut survey = self.survey(&sorted);
        let found = found(&sorted, &survey);
        let inverse = inverse(&sorted, &found);
        let keeps_shape =
            |(change, found): (&Change, &Option<Found>)| found.is_some() == change.value.is_some();
        if !sorted.iter().zip(&found).all(keeps_shape) {
            for (change, found) in sorted.iter().zip(&found) {
                self.change_leaf(change, found.as_ref());
            }
            survey = self.survey(&sorted);
        }
        self.take_over(&sorted, survey);
        inverse
    }

    fn change_leaf(&mut self, change: &Change, found: Option<&Found>) {
        match (found, change.value) {
            (Some(found), Some(value)) => self.leaves[found.leaf].value = value,
            (None, Some(value)) => self.insert(Leaf { key: change.key, value }),
            (Some(_), None) => self.remove(&change.key),
            (None, None) => {}
        }
    }

    /// Finds every key, and computes the new hashes above keys that have a leaf. Changes nothing.
    fn survey(&self, batch: &[Change]) -> Vec<Part> {
        let Some(root) = self.root else {
            return Vec::new();
        };
        let mut all: Vec<u32> = (0..batch.len() as u32).collect();
        if batch.len() < WORTH_A_THREAD || root.is_leaf() {
            return vec![self.part(batch, all, Slot::Root, root)];
        }
        let node = self.nodes[root.index()];
        let middle = partition(&mut all, |change| bit(&batch[change as usize].key, node.depth) == 0);
        let right = all.split_off(middle as usize);
        let below = |side: usize, changes: Vec<u32>| {
            let slot = Slot::Child { node: root.index(), side };
            self.part(batch, changes, slot, node.children[side])
        };
        let (left, right) = beside(true, || below(0, all), || below(1, right));
        vec![left, right]
    }

    /// Does the same for some of the changes, below one link.
    fn part(&self, batch: &[Change], mut changes: Vec<u32>, slot: Slot, root: Link) -> Part {
        let mut part = Part::new(slot, changes.len());
        if changes.is_empty() {
            return part;
        }
        let whole = Walk { link: root, place: Place::TOP, first: 0, last: changes.len() as u32 };
        let mut level = vec![whole];
        let mut below = Vec::new();
        while !level.is_empty() {
            for walk in level.drain(..) {
                let Walk { link, place, first, last } = walk;
                let changes = &mut changes[first as usize..last as usize];
                let index = link.index();
                if link.is_leaf() {
                    let leaf = index;
                    let there = self.leaves[index];
                    part.ends.extend(changes.iter().map(|&change| End { change, place, leaf, there }));
                    continue;
                }
                let node = &self.nodes[index];
                let side = |change: u32| bit(&batch[change as usize].key, node.depth);
                let visited = part.visit(index, node.depth, place, &self.hashes[index]);
                let down = |side: usize, first: u32, last: u32| Walk {
                    link: node.children[side],
                    place: Place { visited, side },
                    first,
                    last,
                };
                // A single key needs no branch, which would wait for the node.
                if let [alone] = changes {
                    below.push(down(side(*alone), first, last));
                    continue;
                }
                let middle = first + partition(changes, |change| side(change) == 0);
                let both = [down(0, first, middle), down(1, middle, last)];
                below.extend(both.into_iter().filter(|walk| walk.first < walk.last));
            }
            std::mem::swap(&mut level, &mut below);
        }
        // Otherwise the shape changes first, and everything must be hashed again anyway.
        if part.ends.iter().all(|end| end.keeps_shape(batch)) {
            part.rehash(batch);
        }
        part
    }

    /// Writes the results of a survey back.
    fn take_over(&mut self, batch: &[Change], survey: Vec<Part>) {
        let is_split = survey.len() > 1;
        for part in survey {
            for end in &part.ends {
                let change = &batch[end.change as usize];
                if let Some(value) = change.value.filter(|_| end.there.key == change.key) {
                    self.leaves[end.leaf].value = value;
                }
            }
            for (node, hashes) in part.nodes.iter().zip(&part.hashes) {
                self.hashes[node.node] = *hashes;
            }
            if let Some(hash) = part.hash {
                self.set_hash(part.slot, hash);
            }
        }
        if let (true, Some(root)) = (is_split, self.root) {
            let [left, right] = &self.hashes[root.index()];
            self.root_hash = hash::inner_hash(self.nodes[root.index()].depth, left, right);
        }
    }

    pub(super) fn set_hash(&mut self, slot: Slot, hash: B256) {
        match slot {
            Slot::Root => self.root_hash = hash,
            Slot::Child { node, side } => self.hashes[node][side] = hash,
        }
    }
}

/// The path of some keys as long as they take the same branches.
struct Walk {
    link: Link,
    place: Place,
    /// The keys' range among the part's changes.
    first: u32,
    last: u32,
}

/// A position on a path: below one side of a visited node.
#[derive(Clone, Copy)]
struct Place {
    /// The node's index among the visited ones.
    visited: usize,
    side: usize,
}

impl Place {
    /// Above all visited nodes.
    const TOP: Self = Self { visited: usize::MAX, side: 0 };
}

/// A survey of the trie below one slot.
struct Part {
    slot: Slot,
    /// The new hash for the slot, if anything below it changes.
    hash: Option<B256>,
    /// The visited nodes, parents before children.
    nodes: Vec<Visited>,
    /// The new hashes of their children.
    hashes: Vec<[B256; 2]>,
    ends: Vec<End>,
}

struct Visited {
    node: usize,
    depth: u8,
    place: Place,
}

/// The leaf at the end of a key's path. If the key is present, it is in this leaf.
struct End {
    change: u32,
    place: Place,
    leaf: usize,
    there: Leaf,
}

impl End {
    /// Returns whether the change neither adds nor removes a leaf.
    fn keeps_shape(&self, batch: &[Change]) -> bool {
        let change = &batch[self.change as usize];
        (self.there.key == change.key) == change.value.is_some()
    }
}

/// A key's leaf and its current value.
#[derive(Clone, Copy)]
struct Found {
    leaf: usize,
    value: B256,
}

/// Roughly how many nodes are above one of some thousand keys and above no other of them. (A trie of a
/// million keys has twenty levels.)
const NODES_FOR_A_KEY: usize = 12;

impl Part {
    fn new(slot: Slot, changes: usize) -> Self {
        let room = changes * NODES_FOR_A_KEY;
        let nodes = Vec::with_capacity(room);
        let hashes = Vec::with_capacity(room);
        Self { slot, hash: None, nodes, hashes, ends: Vec::with_capacity(changes) }
    }

    /// Adds a node that a path reaches.
    fn visit(&mut self, node: usize, depth: u8, place: Place, hashes: &[B256; 2]) -> usize {
        self.nodes.push(Visited { node, depth, place });
        self.hashes.push(*hashes);
        self.nodes.len() - 1
    }

    /// Hashes the existing leaves, then every visited node once, children before parents.
    fn rehash(&mut self, batch: &[Change]) {
        let mut group = Group::default();
        let leaf = hash::leaf_midstate();
        let inner = hash::inner_midstates();
        for End { change, place, there, .. } in &self.ends {
            let change = &batch[*change as usize];
            if let Some(value) = change.value.filter(|_| there.key == change.key) {
                group.push(*place, leaf, hash::joined(&change.key, &value));
            }
        }
        self.put(&mut group);
        for at in (0..self.nodes.len()).rev() {
            // Nodes were visited in the order of their parents. So the first of a group is needed first.
            let is_needed = group.places.first().is_some_and(|first| first.visited == at);
            if is_needed || group.places.len() == GROUP {
                self.put(&mut group);
            }
            let Visited { depth, place, .. } = self.nodes[at];
            let [left, right] = &self.hashes[at];
            group.push(place, inner[usize::from(depth)], hash::joined(left, right));
        }
        self.put(&mut group);
    }

    /// Computes a group's hashes, and moves them to their places.
    fn put(&mut self, group: &mut Group) {
        compress_each(&mut group.states, &group.contents);
        group.contents.clear();
        for (place, hash) in group.places.drain(..).zip(group.states.drain(..).map(digest_of)) {
            match self.hashes.get_mut(place.visited) {
                Some(hashes) => hashes[place.side] = hash,
                None => self.hash = Some(hash),
            }
        }
    }
}

/// The most inner nodes in a group, so that it stays in the fastest cache.
const GROUP: usize = 64;

/// Hashes that do not depend on each other, to be computed side by side.
#[derive(Default)]
struct Group {
    places: Vec<Place>,
    states: Vec<[u32; 8]>,
    contents: Vec<[u8; 64]>,
}

impl Group {
    fn push(&mut self, place: Place, midstate: [u32; 8], content: [u8; 64]) {
        self.places.push(place);
        self.states.push(midstate);
        self.contents.push(content);
    }
}

/// Each change's leaf, if its key has one.
fn found(batch: &[Change], survey: &[Part]) -> Vec<Option<Found>> {
    let mut found = vec![None; batch.len()];
    for end in survey.iter().flat_map(|part| &part.ends) {
        if end.there.key == batch[end.change as usize].key {
            found[end.change as usize] = Some(Found { leaf: end.leaf, value: end.there.value });
        }
    }
    found
}

/// The batch that undoes the real changes.
fn inverse(batch: &[Change], found: &[Option<Found>]) -> Vec<Change> {
    let all = batch.iter().zip(found).map(|(change, found)| (change, found.map(|found| found.value)));
    let changed = all.filter(|(change, before)| change.value != *before);
    changed.map(|(change, before)| Change { key: change.key, value: before }).collect()
}

/// Moves the changes that go left to the front and returns their number.
fn partition(changes: &mut [u32], goes_left: impl Fn(u32) -> bool) -> u32 {
    let mut left = 0;
    for at in 0..changes.len() {
        if goes_left(changes[at]) {
            changes.swap(left, at);
            left += 1;
        }
    }
    left as u32
}
