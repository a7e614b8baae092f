//! Applies a batch of changes to the trie: looks up every key, inserts and removes leaves, and rehashes the
//! affected nodes.
//!
//! **Memory latency** dominates the cost in a large trie. The paths of a batch are independent, so they are
//! all followed together, one level at a time, and their cache misses overlap. Each visited node's hashes are
//! copied into a compact list, rehashed there without cache misses, and finally written back.
//!
//! **Parallelism.** This lookup and hashing pass (the *survey*) does not modify the trie, so a large batch
//! uses several threads, each for one subtree. If leaves are inserted or removed, the structure is
//! changed first and the survey is repeated.

use synod_types::B256;
use synod_types::hash::{compress_each, digest_of};

use super::{Change, Leaf, Link, Slot, Trie, bit, hash, trie_sort_key};
use crate::parallel::run_both;

/// The minimum number of changes in a subtree at which it is divided among threads. Tests use a low
/// threshold, so that they cover both the one-thread and the parallel path.
const WORTH_A_THREAD: usize = if cfg!(test) { 8 } else { 512 };

impl Trie {
    /// Applies a batch of changes, and returns the batch that undoes it. The result lists only the keys whose
    /// values actually changed.
    ///
    /// # Panics
    /// Panics if two changes have the same key.
    pub fn apply(&mut self, batch: &[Change]) -> Vec<Change> {
        self.try_apply(batch, 2).expect("the paths of the batch are loaded")
    }

    /// Applies a batch like [`Trie::apply`], on up to `threads` threads.
    ///
    /// # Errors
    /// Changes nothing, and returns the sorted keys whose paths must be loaded first, if there are any.
    pub(crate) fn try_apply(&mut self, batch: &[Change], threads: usize) -> Result<Vec<Change>, Vec<B256>> {
        let mut sorted = batch.to_vec();
        sorted.sort_unstable_by_key(|change| trie_sort_key(&change.key));
        assert!(
            sorted.array_windows().all(|[previous, next]| previous.key != next.key),
            "a key is named twice in a batch"
        );
        let mut survey = self.survey(&sorted, threads);
        let mut cold_keys: Vec<B256> =
            survey.parts.iter().flat_map(|part| &part.cold_keys).copied().collect();
        if !cold_keys.is_empty() {
            cold_keys.sort_unstable_by_key(trie_sort_key);
            return Err(cold_keys);
        }
        let found = existing_leaves(&sorted, &survey.parts);
        let inverse = inverse(&sorted, &found);
        let keeps_shape =
            |(change, found): (&Change, &Option<Found>)| found.is_some() == change.value.is_some();
        if !sorted.iter().zip(&found).all(keeps_shape) {
            for (change, found) in sorted.iter().zip(&found) {
                self.change_leaf(change, found.as_ref());
            }
            survey = self.survey(&sorted, threads);
        }
        self.apply_survey(&sorted, survey);
        Ok(inverse)
    }

    fn change_leaf(&mut self, change: &Change, found: Option<&Found>) {
        match (found, change.value) {
            (Some(found), Some(value)) => self.leaves[found.leaf].value = value,
            (None, Some(value)) => self.insert(Leaf { key: change.key, value }),
            (Some(_), None) => self.remove(&change.key),
            (None, None) => {}
        }
    }

    /// Performs the read-only phase of a batch update. Looks up every changed key, and computes the new
    /// hashes on the paths to the keys that already exist.
    fn survey(&self, batch: &[Change], threads: usize) -> Survey {
        let Some(root) = self.root else {
            return Survey::default();
        };
        self.survey_in_parallel(batch, (0..batch.len() as u32).collect(), Slot::Root, root, threads)
    }

    /// Divides the survey of the subtree at `link` among up to `threads` threads.
    fn survey_in_parallel(
        &self,
        batch: &[Change],
        mut changes: Vec<u32>,
        slot: Slot,
        link: Link,
        threads: usize,
    ) -> Survey {
        if threads < 2 || changes.len() < WORTH_A_THREAD || link.is_leaf() {
            return Survey {
                parts: vec![self.survey_subtree(batch, changes, slot, link)],
                forks: Vec::new(),
            };
        }
        let node = self.nodes[link.index()];
        let middle = partition(&mut changes, |change| bit(&batch[change as usize].key, node.depth) == 0);
        let right = changes.split_off(middle as usize);
        let below = |side: usize, changes: Vec<u32>| {
            let slot = Slot::Child { node: link.index(), side };
            self.survey_in_parallel(batch, changes, slot, node.children[side], threads / 2)
        };
        let (mut survey, right) = run_both(true, || below(0, changes), || below(1, right));
        survey.parts.extend(right.parts);
        survey.forks.extend(right.forks);
        survey.forks.push((slot, link.index()));
        survey
    }

    /// Performs the read-only phase of a batch update in the subtree at `root`: looks up the keys and
    /// computes the new hashes. `changes` holds the indexes in `batch` of the changes in this subtree.
    fn survey_subtree(&self, batch: &[Change], mut changes: Vec<u32>, slot: Slot, root: Link) -> Part {
        let mut part = Part::new(slot, changes.len());
        if changes.is_empty() {
            return part;
        }
        let whole = Walk { link: root, place: ChildPosition::TOP, first: 0, last: changes.len() as u32 };
        let mut level = vec![whole];
        let mut below = Vec::new();
        let mut indexes = Vec::new();
        let mut nodes = Vec::new();
        let mut leaves = Vec::new();
        while !level.is_empty() {
            // The level is copied in loops of a few instructions, so that the CPU has many loads in flight.
            let inner = level.iter().filter(|walk| !walk.link.is_leaf()).map(|walk| walk.link.index());
            indexes.clear();
            indexes.extend(inner);
            nodes.extend(indexes.iter().map(|&index| self.nodes[index]));
            part.hashes.extend(indexes.iter().map(|&index| self.hashes[index]));
            let ends = level.iter().filter(|walk| walk.link.is_leaf());
            leaves.extend(ends.map(|walk| self.leaves[walk.link.index()]));
            let mut nodes = nodes.drain(..);
            let mut leaves = leaves.drain(..);
            for walk in level.drain(..) {
                let Walk { link, place, first, last } = walk;
                let changes = &mut changes[first as usize..last as usize];
                let index = link.index();
                if link.is_leaf() {
                    let leaf = index;
                    let there = leaves.next().expect("each leaf of the level was copied");
                    part.ends.extend(changes.iter().map(|&change| End { change, place, leaf, there }));
                    if link.is_cold() {
                        let keys = changes.iter().map(|&change| batch[change as usize].key);
                        part.cold_keys.extend(keys.filter(|key| self.gap_at(link, key).is_some()));
                    }
                    continue;
                }
                let node = nodes.next().expect("each node of the level was copied");
                let side = |change: u32| bit(&batch[change as usize].key, node.depth);
                let visited = part.visit(index, node.depth, place);
                let down = |side: usize, first: u32, last: u32| Walk {
                    link: node.children[side],
                    place: ChildPosition { visited, side },
                    first,
                    last,
                };
                // For a single key, avoid a data-dependent branch, which the CPU cannot predict.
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
        // If a leaf is inserted or removed, hashing now would be wasted, because the survey is repeated
        // afterwards.
        if part.ends.iter().all(|end| end.keeps_shape(batch)) {
            part.rehash(batch);
        }
        part
    }

    /// Writes the new leaf values, and the hashes computed by `survey`, into the trie.
    fn apply_survey(&mut self, batch: &[Change], survey: Survey) {
        for part in survey.parts {
            for end in &part.ends {
                let change = &batch[end.change as usize];
                if let Some(value) = change.value
                    && end.there.key == change.key
                {
                    self.leaves[end.leaf].value = value;
                }
            }
            for (node, hashes) in part.nodes.iter().zip(&part.hashes) {
                self.hashes[node.node] = *hashes;
                self.nodes[node.node].used_at = self.clock;
            }
            if let Some(hash) = part.hash {
                self.set_hash(part.slot, hash);
            }
        }
        for (slot, node) in survey.forks {
            let [left, right] = &self.hashes[node];
            self.set_hash(slot, hash::inner_hash(self.nodes[node].depth, left, right));
            self.nodes[node].used_at = self.clock;
        }
    }

    pub(super) fn set_hash(&mut self, slot: Slot, hash: B256) {
        match slot {
            Slot::Root => self.root_hash = hash,
            Slot::Child { node, side } => self.hashes[node][side] = hash,
        }
    }
}

/// The result of the read-only phase of a batch update.
#[derive(Default)]
struct Survey {
    parts: Vec<Part>,
    /// The slot and index of each node at which the work was divided, children before parents.
    forks: Vec<(Slot, usize)>,
}

/// One step of looking up many keys at once: a trie node, and the keys whose lookups have reached it.
struct Walk {
    link: Link,
    place: ChildPosition,
    /// The start of the range `first..last` that selects, from the list of change indexes, the keys whose
    /// lookups have reached this trie node.
    first: u32,
    last: u32,
}

/// Identifies the left or right child of a node that was visited while looking up a batch.
#[derive(Clone, Copy)]
struct ChildPosition {
    /// The parent node's index in `Part::nodes`, the trie nodes visited by the batch lookup.
    visited: usize,
    side: usize,
}

impl ChildPosition {
    /// A sentinel for the node at which a batch lookup starts, which has no parent among the visited nodes.
    const TOP: Self = Self { visited: usize::MAX, side: 0 };
}

/// The result of looking up and rehashing a batch's keys in one subtree.
struct Part {
    slot: Slot,
    /// The subtree's new root hash, if it was rehashed.
    hash: Option<B256>,
    /// The visited nodes, parents before children.
    nodes: Vec<Visited>,
    /// The new hashes of the two children of each node in `nodes`.
    hashes: Vec<[B256; 2]>,
    ends: Vec<End>,
    /// The keys whose paths continue in an unloaded subtree.
    cold_keys: Vec<B256>,
}

struct Visited {
    node: usize,
    depth: u8,
    place: ChildPosition,
}

/// The leaf that the trie lookup of one changed key reached. If the trie does not contain that key, this leaf
/// belongs to another key.
struct End {
    change: u32,
    place: ChildPosition,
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

/// The leaf index and current value hash of a key that exists in the trie.
#[derive(Clone, Copy)]
struct Found {
    leaf: usize,
    value: B256,
}

/// The estimated number of additional trie nodes that each key in a batch visits, used to preallocate
/// buffers.
///
/// A trie of a million keys has about 20 levels. In a batch of a few thousand keys, the upper levels are
/// shared between keys.
const NODES_FOR_A_KEY: usize = 12;

impl Part {
    fn new(slot: Slot, changes: usize) -> Self {
        let room = changes * NODES_FOR_A_KEY;
        let nodes = Vec::with_capacity(room);
        let hashes = Vec::with_capacity(room);
        Self { slot, hash: None, nodes, hashes, ends: Vec::with_capacity(changes), cold_keys: Vec::new() }
    }

    /// Records a visited node, and returns its index in the list.
    fn visit(&mut self, node: usize, depth: u8, place: ChildPosition) -> usize {
        self.nodes.push(Visited { node, depth, place });
        self.nodes.len() - 1
    }

    /// Computes the new hashes of the leaves that `batch` updates, and then of their ancestors. Each node is
    /// hashed once, after its children.
    fn rehash(&mut self, batch: &[Change]) {
        let mut group = Group::default();
        let leaf = hash::leaf_midstate();
        let inner = hash::inner_midstates();
        for End { change, place, there, .. } in &self.ends {
            let change = &batch[*change as usize];
            if let Some(value) = change.value
                && there.key == change.key
            {
                group.push(*place, leaf, hash::joined(&change.key, &value));
            }
        }
        self.flush_hashes(&mut group);
        for at in (0..self.nodes.len()).rev() {
            // Flush the group before hashing a node that depends on it. Nodes are ordered by parent, so
            // checking the group's first member is enough.
            let is_needed = group.places.first().is_some_and(|first| first.visited == at);
            if is_needed || group.places.len() == GROUP {
                self.flush_hashes(&mut group);
            }
            let Visited { depth, place, .. } = self.nodes[at];
            let [left, right] = &self.hashes[at];
            group.push(place, inner[usize::from(depth)], hash::joined(left, right));
        }
        self.flush_hashes(&mut group);
    }

    /// Computes all hashes queued in `group`, and stores each hash in its parent node.
    fn flush_hashes(&mut self, group: &mut Group) {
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

/// The maximum number of inner nodes that are hashed together, chosen so that the data fits in the L1 cache.
const GROUP: usize = 64;

/// A queue of independent SHA-256 compressions that are computed together.
#[derive(Default)]
struct Group {
    places: Vec<ChildPosition>,
    states: Vec<[u32; 8]>,
    contents: Vec<[u8; 64]>,
}

impl Group {
    fn push(&mut self, place: ChildPosition, midstate: [u32; 8], content: [u8; 64]) {
        self.places.push(place);
        self.states.push(midstate);
        self.contents.push(content);
    }
}

/// Returns, for each change in the batch, its existing leaf, or `None` if its key is absent.
fn existing_leaves(batch: &[Change], survey: &[Part]) -> Vec<Option<Found>> {
    let mut found = vec![None; batch.len()];
    for end in survey.iter().flat_map(|part| &part.ends) {
        if end.there.key == batch[end.change as usize].key {
            found[end.change as usize] = Some(Found { leaf: end.leaf, value: end.there.value });
        }
    }
    found
}

/// Returns the changes that undo `batch`, omitting the keys whose value stays the same.
fn inverse(batch: &[Change], found: &[Option<Found>]) -> Vec<Change> {
    let all = batch.iter().zip(found).map(|(change, found)| (change, found.map(|found| found.value)));
    let changed = all.filter(|(change, before)| change.value != *before);
    changed.map(|(change, before)| Change { key: change.key, value: before }).collect()
}

/// Reorders `changes` so that those for the left subtree come first, and returns how many of them there are.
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
