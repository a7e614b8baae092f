//! Tests which connections get a slot, and which are evicted.

use super::*;

fn without_grace(total: usize, per_client: usize) -> Arc<Slots> {
    let limits =
        ConnectionLimits { idle_grace: Duration::ZERO, ..ConnectionLimits::new(total, per_client, 8) };
    Slots::with_limits("a test", limits, TrustedProxies::default())
}

fn remote_address(number: u8) -> IpAddr {
    IpAddr::from([10, 0, 0, number])
}

fn loopback_address() -> IpAddr {
    IpAddr::from([127, 0, 0, 1])
}

/// Whether this connection was told to close.
fn is_evicted(slot: &Slot) -> bool {
    slot.slots.connections().open[&slot.number].leaving
}

#[test]
fn the_longest_idle_connection_of_the_address_with_most_connections_is_evicted() {
    let slots = without_grace(5, 5);
    let single = slots.take(remote_address(1)).unwrap();
    let proxy: Vec<Slot> = (0..4).map(|_| slots.take(loopback_address()).unwrap()).collect();
    // The first one was the last to answer a request, and the second is answering one.
    drop(proxy[0].busy_guard());
    let _under_way = proxy[1].busy_guard();
    let newcomer = slots.take(remote_address(2)).unwrap();
    let left: Vec<bool> = proxy.iter().map(is_evicted).collect();
    assert_eq!(left, [false, false, true, false]);
    assert!(!is_evicted(&single) && !is_evicted(&newcomer));
}

#[tokio::test]
async fn busy_connections_are_not_evicted_and_new_ones_are_then_rejected() {
    let slots = without_grace(3, 3);
    let poll = slots.take(loopback_address()).unwrap();
    let socket = slots.take(loopback_address()).unwrap();
    let idle = slots.take(loopback_address()).unwrap();
    let under_way = poll.busy_guard();
    drop(socket.busy_guard());
    socket.mark_busy();
    let fourth = slots.take(loopback_address()).unwrap();
    idle.evicted().await;
    drop(idle);
    let _answering = fourth.busy_guard();
    assert!(slots.take(loopback_address()).is_err());
    drop(under_way);
    assert!(slots.take(loopback_address()).is_ok());
    assert!(is_evicted(&poll) && !is_evicted(&socket));
}

#[tokio::test]
async fn connections_without_a_password_are_evicted_first() {
    let slots = without_grace(3, 3);
    let miner = slots.take(loopback_address()).unwrap();
    miner.mark_authenticated();
    let first = slots.take(loopback_address()).unwrap();
    let second = slots.take(loopback_address()).unwrap();
    let _third = slots.take(loopback_address()).unwrap();
    first.evicted().await;
    assert!(
        miner.is_authenticated() && !first.is_authenticated() && !is_evicted(&miner) && !is_evicted(&second)
    );
    drop(first);
    assert_eq!(slots.open_count(), 3, "a slot is freed only once");
}

#[test]
fn one_address_cannot_take_every_slot() {
    let slots = without_grace(10, 2);
    let held: Vec<Slot> = (0..5).map(|_| slots.take(remote_address(1)).unwrap()).collect();
    assert_eq!(held.iter().filter(|slot| !is_evicted(slot)).count(), 2);
    let _one = held[3].busy_guard();
    let _other = held[4].busy_guard();
    assert!(slots.take(remote_address(1)).is_err());
    assert!(slots.take(remote_address(2)).is_ok());
}

#[test]
fn evicted_connections_that_do_not_close_are_bounded() {
    let slots = without_grace(2, 2);
    let mut held: Vec<Slot> = (0..100).filter_map(|_| slots.take(loopback_address()).ok()).collect();
    assert_eq!(held.len(), 2 + LEAVING);
    held.remove(0);
    assert!(slots.take(loopback_address()).is_ok());
}

#[test]
fn unread_connections_stay_and_only_a_trusted_proxy_exceeds_the_limit_of_an_address() {
    let limits = ConnectionLimits { idle_grace: Duration::MAX, ..ConnectionLimits::new(3, 1, 8) };
    let slots = Slots::with_limits(
        "a test",
        limits,
        TrustedProxies::parse(&[remote_address(2).to_string()]).unwrap(),
    );
    let held = [1, 2, 2].map(|number| slots.take(remote_address(number)).unwrap());
    assert_eq!(slots.take(remote_address(1)).err(), Some(Full::Client));
    assert_eq!(slots.take(remote_address(2)).err(), Some(Full::Listener));
    assert!(!held.iter().any(is_evicted));
}

#[test]
fn a_caller_at_its_limit_waits_in_its_share_of_the_queue_without_blocking_the_proxy() {
    let slots = without_grace(4, 1);
    let alice = Client::Named("alice".into());
    let through_proxy = || {
        let slot = slots.take(remote_address(1)).unwrap();
        slot.mark_busy();
        slot
    };
    let running = through_proxy();
    assert!(running.claim(&alice));
    let [mut first, mut second] = [(); 2].map(|()| {
        let slot = through_proxy();
        assert!(!slot.claim(&alice));
        (slot.park(&alice).unwrap(), slot)
    });
    assert!(through_proxy().park(&alice).is_none());
    let other = through_proxy();
    assert!(other.claim(&Client::Named("bob".into())));
    assert!(running.is_contended() && !other.is_contended());
    assert_eq!(slots.resume_parked(), 2);
    drop(running);
    assert_eq!(slots.resume_parked(), 1);
    assert!(first.0.try_recv().is_ok() && second.0.try_recv().is_err());
}

#[test]
fn a_connection_with_an_unsent_response_is_not_evicted() {
    let slots = without_grace(1, 1);
    let reading = slots.take(loopback_address()).unwrap();
    let unsent = Arc::new(AtomicUsize::new(5));
    reading.set_unsent_counter(Arc::clone(&unsent));
    assert!(slots.take(loopback_address()).is_err());
    unsent.store(0, Ordering::Relaxed);
    assert!(slots.take(loopback_address()).is_ok());
}
