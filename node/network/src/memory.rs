//! Determines how much memory this process may use before untrusted peers are rejected (P2P-7).
//!
//! A container often has less memory than its host, and the kernel kills a process that exceeds the
//! container's limit. The limit is read from the process's cgroup and all of its ancestors, in cgroup version
//! 2 or 1. Inside a container, the root of the mounted tree is often the container's own cgroup, although the
//! process sees the path that the host uses.
//!
//! Untrusted peers are rejected, with a warning, above 85 % of that memory. Members and configured peers are
//! exempt from this limit and from the limits on inbound peers, and use no inbound slot.

use libp2p::Multiaddr;
use libp2p::memory_connection_limits::Behaviour;
use libp2p::swarm::{ConnectionId, NetworkBehaviour};
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the memory of the machine or the limit of this process's container in bytes, whichever is smaller.
/// Returns `None` if the system reports neither.
pub fn memory_limit() -> Option<u64> {
    lowest_limit(machine_bytes(), container_limit(Path::new("/")))
}

/// Compares the memory of the process with its limit.
pub(super) struct MemoryGuard(Behaviour);

impl MemoryGuard {
    /// Creates a guard whose limit is the given fraction of the machine's or container's memory.
    pub(super) fn at_share(share: f64) -> Self {
        Self::at_bytes(allowed_bytes(share, machine_bytes(), container_limit(Path::new("/"))))
    }

    pub(super) fn at_bytes(limit: usize) -> Self {
        Self(Behaviour::with_max_bytes(limit))
    }

    pub(super) fn limit_bytes(&self) -> usize {
        self.0.max_allowed_bytes()
    }

    pub(super) fn is_exceeded(&mut self) -> bool {
        // libp2p offers its measurement only through its connection hooks, which ignore their arguments.
        let nowhere = Multiaddr::empty();
        self.0.handle_pending_inbound_connection(ConnectionId::new_unchecked(0), &nowhere, &nowhere).is_err()
    }
}

/// Returns the fraction `share` of the machine's or the container's memory, whichever is smaller.
fn allowed_bytes(share: f64, machine_bytes: u64, container_bytes: Option<u64>) -> usize {
    lowest_limit(machine_bytes, container_bytes).map_or(usize::MAX, |bytes| (bytes as f64 * share) as usize)
}

/// Returns the smaller of the two sizes. A size of 0 counts as unknown, because the machine's memory is reported as
/// 0 if `/proc/meminfo` is unreadable.
fn lowest_limit(machine_bytes: u64, container_bytes: Option<u64>) -> Option<u64> {
    container_bytes.into_iter().chain([machine_bytes]).filter(|bytes| *bytes > 0).min()
}

fn machine_bytes() -> u64 {
    Behaviour::with_max_percentage(1.0).max_allowed_bytes() as u64
}

/// Returns the lowest memory limit among this process's cgroups, in bytes. System files are read relative to
/// `root`.
fn container_limit(root: &Path) -> Option<u64> {
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let mounted = root.join("sys/fs/cgroup");
    groups.lines().flat_map(|line| limit_files(&mounted, line)).filter_map(|file| read_limit(&file)).min()
}

/// Returns the paths of the memory limit files for one line of `/proc/self/cgroup`, such as `0::/path`
/// (version 2) or `4:memory:/path` (version 1).
fn limit_files(mounted: &Path, line: &str) -> Vec<PathBuf> {
    let mut parts = line.splitn(3, ':').skip(1);
    let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { return Vec::new() };
    let (trees, file) = match controllers {
        "" => (vec![mounted.to_owned(), mounted.join("unified")], "memory.max"),
        named if named.split(',').any(|controller| controller == "memory") => {
            (vec![mounted.join("memory")], "memory.limit_in_bytes")
        }
        _ => return Vec::new(),
    };
    let own = Path::new(path.trim_start_matches('/'));
    trees.iter().flat_map(|tree| own.ancestors().map(|group| tree.join(group).join(file))).collect()
}

/// Reads a cgroup's memory limit. Returns `None` if the file contains `max` or does not exist.
fn read_limit(file: &Path) -> Option<u64> {
    fs::read_to_string(file).ok()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Writes the given files into a temporary root directory, and returns the container's memory limit as
    /// read from there.
    fn limit(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        container_limit(root.path())
    }

    #[test]
    fn p2p_7_the_lowest_memory_limit_in_the_cgroup_v2_hierarchy_applies() {
        let groups = ("proc/self/cgroup", "0::/machine.slice/synod.service\n");
        let of_parent = ("sys/fs/cgroup/machine.slice/memory.max", "536870912\n");
        let own = ("sys/fs/cgroup/machine.slice/synod.service/memory.max", "max\n");
        assert_eq!(limit(&[groups, of_parent, own]), Some(512 << 20));
        assert_eq!(limit(&[groups, own]), None, "max is no limit");
        let inside = [("proc/self/cgroup", "0::/\n"), ("sys/fs/cgroup/memory.max", "268435456\n")];
        assert_eq!(limit(&inside), Some(256 << 20));
    }

    #[test]
    fn p2p_7_a_cgroup_v1_memory_limit_is_found_inside_a_container() {
        let groups = ("proc/self/cgroup", "9:name=systemd:/x\n5:cpu,memory:/docker/0123\n0::/\n");
        let mounted = ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n");
        assert_eq!(limit(&[groups, mounted]), Some(1 << 30));
        assert_eq!(limit(&[]), None, "other systems have no such files");
    }

    #[test]
    fn p2p_7_the_guard_allows_no_more_than_the_machine_has() {
        assert_eq!(allowed_bytes(0.5, 1_000, Some(4_000)), 500);
        assert_eq!(allowed_bytes(0.5, 1_000, Some(400)), 200);
    }

    #[test]
    fn p2p_7_unknown_memory_is_no_limit() {
        assert_eq!(allowed_bytes(0.5, 0, None), usize::MAX);
        assert_eq!(allowed_bytes(0.5, 0, Some(400)), 200);
    }
}
