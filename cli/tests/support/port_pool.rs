//! Lends ranges of ports to tests.
//!
//! A range stays reserved until the process exits, and the machine has fewer ranges than the tests need in total.
//! Each test runs in a thread of its own, so a range returns to the pool when the thread that took it ends.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::net::{Ipv4Addr, TcpListener};
use std::sync::Mutex;

const PORTS_PER_RANGE: u16 = 63;
/// The number of returned ranges that stay unused. By the time that a range is lent again, no process of the
/// earlier test still connects to it. Two test runs side by side still find enough ranges.
const RESTING_RANGES: usize = 100;

/// The first port of each returned range, oldest first.
static RETURNED: Mutex<VecDeque<u16>> = Mutex::new(VecDeque::new());

thread_local! {
    static LOANS: RefCell<Vec<Loan>> = const { RefCell::new(Vec::new()) };
}

struct Loan {
    first_port: u16,
}

impl Drop for Loan {
    fn drop(&mut self) {
        RETURNED.lock().unwrap().push_back(self.first_port);
    }
}

/// The first of 63 free ports. No other test gets them while this one runs, in this run or in another one beside it.
pub fn ports() -> u16 {
    let first_port = take_rested_range().filter(|first_port| is_free(*first_port));
    let first_port = first_port.unwrap_or_else(|| synod_network::ports::block().unwrap());
    LOANS.with_borrow_mut(|loans| loans.push(Loan { first_port }));
    first_port
}

fn take_rested_range() -> Option<u16> {
    let mut returned = RETURNED.lock().unwrap();
    if returned.len() <= RESTING_RANGES {
        return None;
    }
    returned.pop_front()
}

fn is_free(first_port: u16) -> bool {
    (first_port..first_port + PORTS_PER_RANGE)
        .all(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok())
}
