//! Starts and stops the processes of `bench ordering`: committee members that order opaque bytes and execute
//! nothing.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::json;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::rpc::ordered::OrderedView;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process;
use synod_types::genesis::Ordering;

use super::connection::Connection;
use super::network::{bench_testnet_options, check_not_interrupted};
use crate::client::interrupt;
use synod_api::client::Url;

/// The timeout for the member processes to start, catch up or exit.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The running member processes of a benchmark committee. They are killed on drop.
pub(crate) struct Members {
    testnet: Testnet,
    endpoints: Vec<Endpoint>,
    children: Vec<Child>,
    /// The RPC endpoint of each member.
    pub(crate) urls: Vec<Url>,
    /// The index of the leader.
    pub(crate) leader: usize,
}

impl Members {
    /// Creates a network in `folder`, starts its members, and waits until all are connected and have a
    /// leader.
    ///
    /// # Errors
    /// Fails if the members do not start.
    pub(crate) fn start(folder: &Path, ordering: Ordering, nodes: usize, sync: bool) -> Outcome<Self> {
        // From here on, Ctrl-C must stop the processes.
        interrupt::start_catching_signals();
        let failed = |error: &dyn std::fmt::Display| Failure::failed(codes::BENCH, error.to_string());
        let synod = std::env::current_exe().map_err(|error| failed(&error))?;
        let testnet = Testnet::new(&synod, &folder.join("members"));
        let options = bench_testnet_options(ordering, nodes, sync)?;
        let endpoints = testnet.make(&options).map_err(|error| failed(&error))?.nodes;
        let urls = endpoints.iter().map(|node| Url::parse(&node.rpc));
        let urls = urls.collect::<Result<Vec<Url>, _>>().map_err(|error| failed(&error))?;
        let mut members = Self { testnet, endpoints, children: Vec::new(), urls, leader: 0 };
        for node in &members.endpoints {
            let logs = node.folder.join("logs");
            fs::create_dir_all(&logs).map_err(|error| Failure::file(&logs, &error))?;
            let child = Command::new(&synod)
                .args(["bench", "member", "--config"])
                .arg(node.folder.join("node.toml"))
                .envs(process::thread_share(node))
                // The pipe stays open while this process lives, and a member ends when it closes.
                .stdin(Stdio::piped())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .process_group(0)
                .spawn();
            members.children.push(child.map_err(|error| failed(&error))?);
        }
        members.wait_until_connected()?;
        Ok(members)
    }

    /// Waits until all members are connected and have a leader. A member that connected after the first
    /// consensus decisions would never receive them.
    fn wait_until_connected(&mut self) -> Outcome<()> {
        let begun = Instant::now();
        while begun.elapsed() < TIMEOUT {
            let mut leader = None;
            let mut connected = 0;
            for (at, (child, node)) in self.children.iter_mut().zip(&self.endpoints).enumerate() {
                if let Ok(Some(status)) = child.try_wait() {
                    let log = process::last_lines(&process::log_file(node), 5);
                    return Err(Failure::failed(
                        codes::BENCH,
                        format!("{} ended, {status}: {log}", node.name),
                    ));
                }
                let view = Connection::open(&self.urls[at])
                    .and_then(|mut connection| connection.call::<OrderedView>("synod_ordered", json!([])));
                if let Ok(view) = view {
                    connected += usize::from(view.members == self.urls.len());
                    leader = leader.or(view.leads.then_some(at));
                }
            }
            if let Some(leader) = leader
                && connected == self.urls.len()
            {
                self.leader = leader;
                return Ok(());
            }
            check_not_interrupted()?;
            std::thread::sleep(Duration::from_millis(20));
        }
        Err(Failure::failed(
            codes::BENCH,
            "the members did not connect to each other and elect a leader in time",
        ))
    }

    /// Returns each member's name and the CPU time that it has used so far.
    pub(crate) fn cpu_times(&self) -> Vec<(String, Duration)> {
        let time = |child: &Child| i32::try_from(child.id()).ok().and_then(process::cpu_time);
        let all = self.endpoints.iter().zip(&self.children);
        all.map(|(node, child)| (node.name.clone(), time(child).unwrap_or_default())).collect()
    }

    /// Queries the status of each member, in order.
    ///
    /// # Errors
    /// Fails if a member does not respond.
    pub(crate) fn query_statuses(&self) -> Outcome<Vec<OrderedView>> {
        let view = |url| Connection::open(url)?.call("synod_ordered", json!([]));
        self.urls.iter().map(view).collect()
    }

    /// Waits until all running validators have reached the same height, so that their logs can be compared.
    /// Under crash-tolerant protocols, a request can be acknowledged before the other validators have logged
    /// it. A timeout is not an error, because the later comparison of the logs reports anything that is
    /// missing.
    ///
    /// # Errors
    /// Fails if the user presses Ctrl-C.
    pub(crate) fn wait_for_equal_heights(&mut self) -> Outcome<()> {
        let begun = Instant::now();
        let height = |url| -> Outcome<u64> {
            let view: OrderedView = Connection::open(url)?.call("synod_ordered", json!([]))?;
            Ok(view.height.0)
        };
        while begun.elapsed() < TIMEOUT {
            let running = self.children.iter_mut().map(|child| matches!(child.try_wait(), Ok(None)));
            let running = self.urls.iter().zip(running.collect::<Vec<_>>()).filter(|(_, runs)| *runs);
            let heights = running.map(|(url, _)| height(url)).collect::<Outcome<Vec<u64>>>();
            if heights.is_ok_and(|heights| heights.array_windows().all(|[previous, next]| previous == next)) {
                break;
            }
            check_not_interrupted()?;
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(())
    }

    /// Kills the leader's process, and returns the time of its death.
    ///
    /// # Errors
    /// Fails if the process cannot be killed.
    pub(crate) fn kill_leader(&mut self) -> Outcome<Instant> {
        let leader = &mut self.children[self.leader];
        let killed = leader.kill().and_then(|()| leader.wait());
        killed.map_err(|error| Failure::failed(codes::BENCH, format!("cannot kill the leader: {error}")))?;
        Ok(Instant::now())
    }

    /// Stops all members, but keeps their data directories.
    ///
    /// # Errors
    /// Fails if a member does not exit in time.
    pub(crate) fn stop(&mut self) -> Outcome<&[Endpoint]> {
        for child in &self.children {
            process::terminate(child);
        }
        let begun = Instant::now();
        for child in &mut self.children {
            while matches!(child.try_wait(), Ok(None)) {
                if begun.elapsed() > TIMEOUT {
                    return Err(Failure::failed(codes::BENCH, "a member did not exit in time"));
                }
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        Ok(&self.endpoints)
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        for child in &mut self.children {
            // An error means that the member has already ended.
            let _ = child.kill();
            let _ = child.wait();
        }
        // Cleanup is best effort: leftovers stay in a temporary directory.
        let _ = self.testnet.remove();
    }
}
