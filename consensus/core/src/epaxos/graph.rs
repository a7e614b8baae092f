//! Computes the largest cut and the execution order in the dependency graph of committed instances (EPX-8,
//! EPX-32, EPX-34). The functions are pure, and neither block nor recurse.
//!
//! A *row* is the sequence of one member's instances. A *cut* is a set of committed instances that is closed
//! under dependencies. An instance depends on its predecessor in its row, and on all instances that its
//! dependency vector covers. `deps_of` returns the dependencies of a committed instance, and `None` for any
//! other instance.

use std::collections::BTreeSet;

use synod_types::mutant;

use super::vector::{Vector, Vertex};

/// Returns the largest cut that extends the cut `from`. A cut is a set of committed instances that includes
/// all their dependencies.
///
/// The union of two cuts is a cut, so the largest cut is unique.
pub(crate) fn largest_cut<'a>(from: &Vector, deps_of: impl Fn(Vertex) -> Option<&'a Vector>) -> Vector {
    let mut cut = from.clone();
    for (member, low) in from.iter() {
        let committed =
            (low + 1..).take_while(|number| deps_of(Vertex { number: *number, member }).is_some());
        cut.set(member, low + committed.count() as u64);
    }
    if mutant!("epx-32-open-cut") {
        return cut;
    }
    // An instance that depends on one outside the cut would be executed before its dependency (EPX-32).
    while let Some(open) = first_with_outside_dependency(from, &cut, &deps_of) {
        cut.set(open.member, open.number - 1);
    }
    cut
}

/// Finds an instance in `cut` that has a dependency outside `cut`.
fn first_with_outside_dependency<'a>(
    from: &Vector,
    cut: &Vector,
    deps_of: &impl Fn(Vertex) -> Option<&'a Vector>,
) -> Option<Vertex> {
    from.iter().find_map(|(member, low)| {
        let mut row = (low + 1..=cut.of(member)).map(|number| Vertex { number, member });
        row.find(|at| deps_of(*at).is_some_and(|deps| !deps.is_within(cut)))
    })
}

/// Returns the strongly connected components of the dependency graph, in execution order, for the instances
/// that `to` includes but `from` does not. Each component follows all components that it depends on, and ties
/// go to the smallest instance ID. Within a component, instances are sorted by ID.
pub(crate) fn components<'a>(
    from: &Vector,
    to: &Vector,
    deps_of: impl Fn(Vertex) -> Option<&'a Vector>,
) -> Vec<Vec<Vertex>> {
    let graph = DependencyGraph::between(from, to, deps_of);
    let (component_of, count) = graph.find_components();
    graph.sort(&component_of, count)
}

struct DependencyGraph {
    vertices: Vec<Vertex>,
    /// The direct dependencies of each vertex. Only the highest dependency per member is listed, because it
    /// depends on that member's earlier instances.
    edges: Vec<Vec<usize>>,
}

impl DependencyGraph {
    fn between<'a>(from: &Vector, to: &Vector, deps_of: impl Fn(Vertex) -> Option<&'a Vector>) -> Self {
        let row = |(member, low)| (low + 1..=to.of(member)).map(move |number| Vertex { number, member });
        let vertices: Vec<Vertex> = from.iter().flat_map(row).collect();
        let mut starts = Vec::with_capacity(from.rows());
        let mut start = 0;
        for (member, low) in from.iter() {
            starts.push(start);
            start += to.of(member).saturating_sub(low) as usize;
        }
        let index = |at: Vertex| {
            let low = from.of(at.member);
            (at.number > low).then(|| starts[usize::from(at.member.0)] + (at.number - low) as usize - 1)
        };
        let edges_of = |at: &Vertex| {
            let mut edges = Vec::new();
            for (member, reach) in deps_of(*at).into_iter().flat_map(Vector::iter) {
                if member != at.member {
                    edges.extend(index(Vertex { number: reach.min(to.of(member)), member }));
                }
            }
            edges.extend(index(Vertex { number: at.number - 1, ..*at }));
            edges
        };
        let edges = vertices.iter().map(edges_of).collect();
        Self { vertices, edges }
    }

    /// Tarjan's algorithm, with an explicit stack instead of recursion. Returns each vertex's component, and
    /// the number of components.
    fn find_components(&self) -> (Vec<usize>, usize) {
        const NONE: usize = usize::MAX;
        let all = self.vertices.len();
        let mut seen_at = vec![NONE; all];
        let mut low = vec![NONE; all];
        let mut component_of = vec![NONE; all];
        let mut seen = 0;
        let mut count = 0;
        let mut open = Vec::new();
        let mut path = Vec::new();
        for root in 0..all {
            if seen_at[root] == NONE {
                path.push((root, 0));
            }
            while let Some((vertex, edge)) = path.pop() {
                if edge == 0 {
                    seen_at[vertex] = seen;
                    low[vertex] = seen;
                    seen += 1;
                    open.push(vertex);
                }
                if let Some(next) = self.edges[vertex].get(edge).copied() {
                    path.push((vertex, edge + 1));
                    if seen_at[next] == NONE {
                        path.push((next, 0));
                    } else if component_of[next] == NONE {
                        low[vertex] = low[vertex].min(seen_at[next]);
                    }
                    continue;
                }
                if low[vertex] == seen_at[vertex] {
                    while let Some(last) = open.pop() {
                        component_of[last] = count;
                        if last == vertex {
                            break;
                        }
                    }
                    count += 1;
                }
                if let Some((parent, _)) = path.last() {
                    low[*parent] = low[*parent].min(low[vertex]);
                }
            }
        }
        (component_of, count)
    }

    /// Sorts the strongly connected components topologically with Kahn's algorithm.
    fn sort(&self, component_of: &[usize], count: usize) -> Vec<Vec<Vertex>> {
        let mut components = vec![Vec::new(); count];
        let mut waits_for = vec![0_usize; count];
        let mut awaited_by = vec![Vec::new(); count];
        for (vertex, component) in component_of.iter().copied().enumerate() {
            components[component].push(self.vertices[vertex]);
            for next in self.edges[vertex].iter().map(|next| component_of[*next]) {
                if next != component {
                    waits_for[component] += 1;
                    awaited_by[next].push(component);
                }
            }
        }
        components.iter_mut().for_each(|component| component.sort_unstable());
        let is_free = |component: &usize| waits_for[*component] == 0;
        let free = (0..count).filter(is_free).map(|component| (components[component][0], component));
        let mut free: BTreeSet<(Vertex, usize)> = free.collect();
        let mut sorted = Vec::with_capacity(count);
        while let Some((_, component)) = free.pop_first() {
            for waiting in std::mem::take(&mut awaited_by[component]) {
                waits_for[waiting] -= 1;
                if waits_for[waiting] == 0 {
                    free.insert((components[waiting][0], waiting));
                }
            }
            sorted.push(std::mem::take(&mut components[component]));
        }
        sorted
    }
}

#[cfg(test)]
#[path = "graph_tests.rs"]
mod tests;
