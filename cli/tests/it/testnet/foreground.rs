//! Tests that `synod testnet up --foreground` owns the network's processes.

use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;

use serde_json::Value;
use synod_testnet::folder::{Folder, read_endpoints};
use synod_testnet::ports::socket_address_of;

use crate::support::deadline::with_kill_deadline;
use crate::support::net::{Net, testnet_up_arguments};
use crate::support::port_flags;
use crate::support::process::Node;

const TWO_NODES: [&str; 5] = ["--ordering", "paxos", "--nodes", "2", "--no-sync"];

#[test]
fn the_nodes_the_proxy_and_the_gateway_end_when_the_command_is_killed() {
    let net = Net::new();
    let ports = port_flags();
    let flags = [&TWO_NODES[..], &["--foreground", "--faults", "--test-controls", "--json"]].concat();
    let mut command = net.command(&testnet_up_arguments(&flags, &ports));
    let mut front = Node(command.stdout(Stdio::piped()).spawn().unwrap());
    let mut stdout = BufReader::new(front.0.stdout.take().unwrap());
    with_kill_deadline(front.0.id(), || assert!(!stdout.fill_buf().unwrap().is_empty()));
    // A node that another command has restarted belongs to the network too.
    net.json(&["testnet", "stop", "1"]);
    net.json(&["testnet", "start", "1"]);

    let root = net.0.path().join("testnet");
    let endpoints = read_endpoints(&root).unwrap();
    let urls = endpoints.nodes.iter().map(|node| &node.rpc).chain(&endpoints.gateway);
    let mut addresses: Vec<SocketAddr> = urls.map(|url| socket_address_of(url).unwrap()).collect();
    addresses.push(Folder::read_network(&root).unwrap().links[0].listen);
    let open_count = || addresses.iter().filter(|address| TcpStream::connect(address).is_ok()).count();
    assert_eq!(open_count(), 4);
    front.0.kill().unwrap();
    net.until("closed ports", || open_count() == 0);
}

#[test]
fn a_rejected_command_leaves_a_running_network_alone() {
    let (net, _) = Net::up(&TWO_NODES);
    assert_eq!(net.error(&["testnet", "up", "--foreground", "--seed", "5"])["code"], "other_options");
    assert_eq!(net.json(&["testnet", "up"])["started"], Value::Array(Vec::new()));
}
