//! Makes sure that a network gets the ports that the flags of `synod testnet up` or `reset` request.
//!
//! Without a port flag, a node moves to the next free port. With a flag, moving would be wrong: the caller's tools use
//! the requested port, and would reach whatever listens there, such as the chain of a previous CI job.

use std::net::{Ipv4Addr, SocketAddr};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_network::listen;
use synod_testnet::folder::{Endpoints, Folder};
use synod_testnet::network::Testnet;
use synod_testnet::plan::Options;
use synod_testnet::{gateway_process, ports, process};

use super::flags::Flags;
use super::to_failure;

/// A port flag whose port the network does not use.
pub(super) struct Mismatch {
    pub(super) flag: &'static str,
    pub(super) requested: u16,
    /// The port of the first node, or of the gateway.
    pub(super) actual: u16,
}

/// Fails if another program has a requested port.
pub(super) fn require_free(flags: &Flags, testnet: &Testnet, options: &Options) -> Outcome<()> {
    // Wait for a concurrent `up` of this network, whose starting nodes would look like another program.
    let _lock = Folder::lock(testnet.root()).map_err(to_failure)?;
    let own_ports = ports_in_use(testnet);
    if !own_ports.contains(&options.rpc_port) {
        gateway_process::require_port(testnet.root(), options).map_err(to_failure)?;
    }
    for (flag, port) in flags.ports().into_iter().flatten() {
        let is_for_gateway = flag == "--rpc-port" && options.test_controls;
        if is_for_gateway || port == 0 || own_ports.contains(&port) {
            continue;
        }
        if let Err(error) = listen::bind((Ipv4Addr::LOCALHOST, port).into()) {
            return Err(port_failure(flag, port, &error.to_string()));
        }
    }
    Ok(())
}

/// Fails if a started network lacks a requested port, because another program took it after [`require_free`].
pub(super) fn require_obtained(flags: &Flags, testnet: &Testnet, endpoints: &Endpoints) -> Outcome<()> {
    let edited_ports = Folder::read_network(testnet.root()).map_or_default(|network| network.edited_ports);
    match mismatches(flags, endpoints).find(|mismatch| !edited_ports.contains(&mismatch.actual)) {
        Some(Mismatch { flag, requested, .. }) => {
            Err(port_failure(flag, requested, "another listener took it"))
        }
        None => Ok(()),
    }
}

/// Returns the port flags whose values differ from the first node's actual ports.
pub(super) fn mismatches(flags: &Flags, endpoints: &Endpoints) -> impl Iterator<Item = Mismatch> {
    let mut addresses = endpoints.nodes.first().map_or_default(ports::of_node);
    // With test controls, --rpc-port is the port of the gateway.
    addresses[0] = endpoints.gateway.as_deref().and_then(ports::socket_address_of).or(addresses[0]);
    flags.ports().into_iter().zip(addresses).filter_map(|(given, address)| {
        let (flag, requested) = given?;
        let actual = address?.port();
        (requested != actual && requested != 0).then_some(Mismatch { flag, requested, actual })
    })
}

/// Returns the ports on which the network's own processes may be listening.
fn ports_in_use(testnet: &Testnet) -> Vec<u16> {
    let nodes = testnet.endpoints().map_or_default(|endpoints| endpoints.nodes);
    let running = nodes.iter().filter(|node| process::running_pid(node).is_some());
    let mut addresses: Vec<SocketAddr> = running.flat_map(ports::of_node).flatten().collect();
    if let Ok(network) = Folder::read_network(testnet.root())
        && network.proxy(testnet.root()).is_some()
    {
        addresses.extend(network.links.iter().map(|link| link.listen));
    }
    addresses.iter().map(SocketAddr::port).collect()
}

fn port_failure(flag: &str, port: u16, reason: &str) -> Failure {
    Failure::failed(codes::NO_PORT, format!("cannot listen on {flag} {port}: {reason}")).hint(format!(
        "stop the program that has the port, such as another test network; or choose another port, or omit {flag} \
         to take a free one"
    ))
}
