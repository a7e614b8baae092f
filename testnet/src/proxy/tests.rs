//! Tests the fault proxy between a client and a server, and its table of active faults.

use std::net::SocketAddr;
use std::time::Duration;

use synod_node::test_network::faults::Switches;
use synod_test_features::async_wait::with_deadline;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::Instant;

use super::forward::Rng;
use super::table::{NodeState, Table};
use super::*;
use crate::plan::Link;

async fn echo_server() -> SocketAddr {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let (mut reader, mut writer) = stream.split();
                let _ = tokio::io::copy(&mut reader, &mut writer).await;
            });
        }
    });
    address
}

async fn start_proxied_link() -> (Link, SocketAddr) {
    let target = echo_server().await;
    let free = synod_network::ports::unused().unwrap();
    let link = Link { from: 0, to: 1, listen: free, target };
    let (control_sender, control_receiver) = tokio::sync::oneshot::channel();
    let links = vec![link.clone()];
    tokio::spawn(serve(links, None, move |control| control_sender.send(control).unwrap()));
    (link, control_receiver.await.unwrap())
}

async fn send_order(control: SocketAddr, order: Order) -> Answer {
    tokio::task::spawn_blocking(move || command(control, &order)).await.unwrap().unwrap()
}

fn on_links(name: &str, effect: Effect, links: &[(usize, usize)]) -> Fault {
    Fault { name: name.to_owned(), effect, links: links.to_vec(), nodes: Vec::new(), ends_in_ms: None }
}

fn on_nodes(name: &str, effect: Effect, nodes: &[usize]) -> Fault {
    Fault { name: name.to_owned(), effect, links: Vec::new(), nodes: nodes.to_vec(), ends_in_ms: None }
}

const BOTH: [(usize, usize); 2] = [(0, 1), (1, 0)];

async fn round_trip(stream: &mut TcpStream, text: &[u8]) -> std::io::Result<Vec<u8>> {
    stream.write_all(text).await?;
    let mut answer = vec![0; text.len()];
    with_deadline("the echo", stream.read_exact(&mut answer)).await?;
    Ok(answer)
}

#[tokio::test]
async fn a_cut_link_closes_and_refuses_until_it_heals() {
    let (link, control) = start_proxied_link().await;
    let mut stream = TcpStream::connect(link.listen).await.unwrap();
    assert_eq!(round_trip(&mut stream, b"one").await.unwrap(), b"one");

    let answer = send_order(control, Order::Begin(on_links("cut", Effect::Cut, &BOTH))).await;
    assert_eq!(answer.rules, [(0, 1, Rule::Cut), (1, 0, Rule::Cut)]);
    assert!(round_trip(&mut stream, b"two").await.is_err());
    let mut refused = TcpStream::connect(link.listen).await.unwrap();
    assert!(round_trip(&mut refused, b"three").await.is_err());

    let heal = Order::Heal { names: vec!["delay".to_owned()] };
    assert_eq!(send_order(control, heal).await.faults.len(), 1, "another fault ended");
    assert_eq!(send_order(control, Order::Heal { names: Vec::new() }).await.faults, []);
    let mut healed = TcpStream::connect(link.listen).await.unwrap();
    assert_eq!(round_trip(&mut healed, b"four").await.unwrap(), b"four");
}

#[tokio::test]
async fn a_held_direction_delays_all_data_until_healed_and_loses_none() {
    let (link, control) = start_proxied_link().await;
    let mut stream = TcpStream::connect(link.listen).await.unwrap();
    assert_eq!(round_trip(&mut stream, b"one").await.unwrap(), b"one");
    let fault = on_links("cut", Effect::Hold, &[(1, 0)]);
    assert_eq!(send_order(control, Order::Begin(fault)).await.rules, [(1, 0, Rule::Hold)]);
    // New connections come up only when the time is over.
    let mut late = TcpStream::connect(link.listen).await.unwrap();
    late.write_all(b"?").await.unwrap();
    // The fault gets its end only now, so that it cannot be over before that connection.
    let ending = Fault { ends_in_ms: Some(300), ..on_links("ending", Effect::Hold, &[(1, 0)]) };
    send_order(control, Order::Begin(ending)).await;
    send_order(control, Order::Heal { names: vec!["cut".to_owned()] }).await;
    assert_eq!(round_trip(&mut stream, b"two").await.unwrap(), b"two", "the fault ended by itself");
    let read = with_deadline("the end of the connection", late.read(&mut [0])).await;
    assert_eq!(read.unwrap_or(0), 0, "it has to dial again");
    assert_eq!(send_order(control, Order::Show).await.faults, []);
}

#[tokio::test]
async fn a_corrupting_link_flips_one_bit() {
    let (link, control) = start_proxied_link().await;
    let mut stream = TcpStream::connect(link.listen).await.unwrap();
    send_order(control, Order::Begin(on_links("corrupt", Effect::Corrupt(100), &[(0, 1)]))).await;
    let answer = round_trip(&mut stream, &[0; 100]).await.unwrap();
    assert_eq!(answer.iter().map(|byte| byte.count_ones()).sum::<u32>(), 1);
}

#[tokio::test]
async fn a_bandwidth_limit_slows_the_transfer() {
    let (link, control) = start_proxied_link().await;
    let mut stream = TcpStream::connect(link.listen).await.unwrap();
    send_order(control, Order::Begin(on_links("bandwidth", Effect::Bandwidth(800), &[(0, 1)]))).await;
    let begun = Instant::now();
    let sent = vec![7; 50_000];
    let (mut reader, mut writer) = stream.split();
    let mut answer = vec![0; sent.len()];
    let echo = async { tokio::join!(writer.write_all(&sent), reader.read_exact(&mut answer)) };
    let (written, read) = with_deadline("the echo", echo).await;
    written.and(read.map(drop)).unwrap();
    assert_eq!(answer, sent);
    // 100,000 bytes a second: half a second, less the last pieces that need not be waited for.
    assert!(begun.elapsed() >= Duration::from_millis(350), "{:?}", begun.elapsed());
}

#[tokio::test]
async fn malformed_input_on_the_control_port_is_ignored() {
    let (_, control) = start_proxied_link().await;
    let mut stream = TcpStream::connect(control).await.unwrap();
    stream.write_all(b"{]\n").await.unwrap();
    let mut answer = Vec::new();
    with_deadline("the end of the connection", stream.read_to_end(&mut answer)).await.unwrap();
    assert_eq!(answer, b"");
    assert_eq!(send_order(control, Order::Ping).await.rules, []);
}

#[test]
fn retransmission_delay_grows_with_packet_loss_and_data_size() {
    let mut rng = Rng::default();
    assert_eq!(rng.retransmission_delay(0, 1_000_000), Duration::ZERO);
    let mut mean =
        |loss, bytes| (0..2_000).map(|_| rng.retransmission_delay(loss, bytes)).sum::<Duration>() / 2_000;
    // A tenth of the packets waits 200 ms, a hundredth 600 ms.
    let few = mean(10, 100);
    let many = mean(40, 100);
    let long = mean(10, 14_480);
    assert!((15..40).contains(&few.as_millis()), "{few:?}");
    assert!(many > few * 3 && long > few * 4, "{few:?} {many:?} {long:?}");
    assert!(rng.retransmission_delay(99, 1) <= Duration::from_mins(1));
}

#[test]
fn the_newer_of_two_overlapping_faults_applies_until_it_expires() {
    let mut table = Table::default();
    let now = Instant::now();
    let after = |seconds| now + Duration::from_secs(seconds);
    let delay =
        |table: &Table| table.link_conditions().get(&(0, 1)).copied().unwrap_or_default().delay.as_millis();
    table.add_fault(on_links("delay", Effect::Delay(50), &BOTH), now).unwrap();
    let burst = Fault { ends_in_ms: Some(10_000), ..on_links("delay", Effect::Delay(500), &[(0, 1)]) };
    table.add_fault(burst, now).unwrap();
    assert_eq!((delay(&table), table.next_expiry()), (500, Some(after(10))));
    table.expire(after(9));
    assert_eq!(delay(&table), 500);
    table.expire(after(10));
    assert_eq!((delay(&table), table.next_expiry()), (50, None));
    table.add_fault(on_links("delay", Effect::Delay(70), &BOTH), now).unwrap();
    assert_eq!(table.status_response(now, None).faults.len(), 1, "it replaces the one that it covers");

    table.add_fault(on_links("partition", Effect::Cut, &[(0, 2)]), now).unwrap();
    table.add_fault(on_links("partition", Effect::Cut, &[(1, 2)]), now).unwrap();
    assert_eq!(table.status_response(now, None).rules.len(), 3, "a network has one partition");
    for other in 3.. {
        if table.add_fault(on_links("cut", Effect::Cut, &[(0, other)]), now).is_err() {
            break;
        }
        assert!(other < 1_000, "the table has no bound");
    }
}

#[test]
fn node_faults_combine_and_a_released_fault_is_removed() {
    let mut table = Table::default();
    let now = Instant::now();
    table.add_fault(on_nodes("clock", Effect::Clock(-5_000), &[1, 2]), now).unwrap();
    table.add_fault(on_nodes("disk", Effect::Disk, &[2]), now).unwrap();
    table.add_fault(on_nodes("crash", Effect::Crash, &[2]), now).unwrap();
    let switches = Switches { clock_ms: -5_000, full_disk: true, ..Switches::default() };
    assert_eq!(table.node_states()[&2], NodeState { is_down: true, is_paused: false, switches });
    table.remove_node_from_faults(Effect::Crash, 2);
    assert_eq!(table.node_states()[&2], NodeState { is_down: false, is_paused: false, switches });
    table.heal(&["clock".to_owned(), "disk".to_owned()]);
    assert!(table.node_states().is_empty() && table.status_response(now, None).faults.is_empty());
}
