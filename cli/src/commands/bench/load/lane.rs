//! A lane is one connection that submits transactions or payloads on a schedule.
//!
//! All items that are due are sent in one batch of calls. If a slow node delays later items, the delay counts
//! towards their latency.

use std::time::{Duration, Instant};

use serde::Deserialize;
use synod_api::codes;
use synod_api::types::ErrorCode;
use synod_client::failure::{Failure, Outcome};

use super::connection::Connection;
use super::network::check_not_interrupted;
use crate::output::escape_line;

/// The maximum number of calls in one JSON-RPC batch (see rule RPC-1 in `docs/internals/rules.md`).
const BATCH: usize = 100;
/// The delay before retrying a submission that the node rejected temporarily, for example because its mempool
/// was full.
const PAUSE: Duration = Duration::from_millis(5);

/// One scheduled submission of a benchmark: a transaction, or opaque bytes for the consensus protocol to
/// order.
#[derive(Debug)]
pub(crate) struct Item {
    /// The time at which this submission is due, measured from the start of the current load level.
    pub(crate) due: Duration,
    /// The index of this submission among all submissions at the current load level.
    pub(crate) number: u32,
    /// The hex-encoded bytes to submit, which are the parameter of the RPC call.
    pub(crate) hex: Box<[u8]>,
}

/// The submission statistics of one connection.
#[derive(Debug, Default)]
pub(crate) struct Sent {
    /// The response time of each batch of calls.
    pub(crate) calls: Vec<Duration>,
    /// The number of submissions that the node accepted.
    pub(crate) taken: u32,
    /// The number of times that the node rejected a submission temporarily. Each such submission was retried.
    pub(crate) put_off: u32,
}

/// Submits each item when it is due, until all are accepted or the deadline `give_up` passes.
///
/// # Errors
/// Fails if the node does not respond, or rejects an item permanently.
pub(crate) fn submit(
    connection: &mut Connection,
    method: &str,
    items: &[Item],
    begun: Instant,
    give_up: Instant,
) -> Outcome<Sent> {
    let mut sent = Sent::default();
    let mut next = 0;
    let mut again = Vec::<usize>::new();
    while next < items.len() || !again.is_empty() {
        check_not_interrupted()?;
        let now = Instant::now();
        if now > give_up {
            return Ok(sent);
        }
        let due = |item: &Item| begun + item.due <= now;
        let room = BATCH - again.len();
        let more = items[next..].iter().take(room).take_while(|item| due(item)).count();
        let batch: Vec<usize> = again.drain(..).chain(next..next + more).collect();
        next += more;
        if batch.is_empty() {
            let wait = (begun + items[next].due).saturating_duration_since(now);
            std::thread::sleep(wait.min(Duration::from_millis(100)));
            continue;
        }
        let called = Instant::now();
        let answer = connection.post(&batch_request_body(method, items, &batch))?;
        sent.calls.push(called.elapsed());
        again = items_to_retry(&answer, &batch)?;
        sent.taken += (batch.len() - again.len()) as u32;
        sent.put_off += again.len() as u32;
        if !again.is_empty() {
            std::thread::sleep(PAUSE);
        }
    }
    Ok(sent)
}

fn batch_request_body(method: &str, items: &[Item], batch: &[usize]) -> Vec<u8> {
    let mut body = Vec::with_capacity(batch.iter().map(|at| items[*at].hex.len() + 100).sum());
    let mut separator = b'[';
    for at in batch {
        body.push(separator);
        separator = b',';
        body.extend_from_slice(
            format!("{{\"jsonrpc\":\"2.0\",\"id\":{at},\"method\":\"{method}\",\"params\":[\"0x").as_bytes(),
        );
        body.extend_from_slice(&items[*at].hex);
        body.extend_from_slice(b"\"]}");
    }
    body.push(b']');
    body
}

/// Parses the response to a batch, and returns the items that were rejected temporarily and must be
/// resubmitted.
fn items_to_retry(answer: &[u8], batch: &[usize]) -> Outcome<Vec<usize>> {
    #[derive(Deserialize)]
    struct Answer<'a> {
        id: Option<usize>,
        #[serde(borrow)]
        error: Option<&'a serde_json::value::RawValue>,
    }
    let broken =
        |what: String| Failure::failed(codes::BENCH, format!("invalid response to a submission: {what}"));
    // A node rejects a whole batch with a single object instead of an array.
    if !answer.starts_with(b"[") {
        let text = String::from_utf8_lossy(answer).into_owned();
        let error = serde_json::from_slice::<Answer<'_>>(answer).ok().and_then(|response| response.error);
        return if error.is_some_and(|error| is_temporary_rejection(error.get())) {
            Ok(batch.to_vec())
        } else {
            Err(broken(text))
        };
    }
    let answers: Vec<Answer<'_>> =
        serde_json::from_slice(answer).map_err(|error| broken(error.to_string()))?;
    if answers.len() != batch.len() {
        return Err(broken(format!("{} responses to {} calls", answers.len(), batch.len())));
    }
    let mut again = Vec::new();
    for (answer, at) in answers.iter().zip(batch) {
        match answer.error.map(serde_json::value::RawValue::get) {
            _ if answer.id != Some(*at) => return Err(broken("not in order".to_owned())),
            None => {}
            Some(error) if is_temporary_rejection(error) => again.push(*at),
            Some(error) => {
                let read: serde_json::Value = serde_json::from_str(error).unwrap_or_default();
                let reason = read["message"].as_str().unwrap_or(error);
                let failure = Failure::failed(
                    codes::BENCH,
                    format!("the node rejected the load: {}", escape_line(reason)),
                );
                let hint = read["data"]["hint"].as_str();
                return Err(hint.into_iter().fold(failure, |failure, hint| failure.hint(escape_line(hint))));
            }
        }
    }
    Ok(again)
}

/// Returns true if a rejection is temporary: the mempool or the sender's share of it is full, or the node is
/// busy.
fn is_temporary_rejection(error: &str) -> bool {
    let error: serde_json::Value = serde_json::from_str(error).unwrap_or_default();
    let passing = [ErrorCode::NonceTooHigh, ErrorCode::PoolFull, ErrorCode::Busy, ErrorCode::LimitExceeded];
    passing.iter().any(|code| error["data"]["code"] == code.as_str())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;
    use synod_api::client::Url;

    #[test]
    fn temporary_rejections_are_retried_and_other_errors_abort_the_load() {
        let answer = br#"[{"jsonrpc":"2.0","id":4,"result":{}},
            {"jsonrpc":"2.0","id":5,"error":{"code":1,"message":"m","data":{"code":"nonce_too_high"}}}]"#;
        assert_eq!(items_to_retry(answer, &[4, 5]).unwrap(), [5]);
        assert!(items_to_retry(answer, &[4]).is_err(), "an answer too many");
        assert!(items_to_retry(answer, &[5, 4]).is_err(), "answers of other calls");
        let bad =
            br#"[{"id":4,"error":{"code":1,"message":"m","data":{"code":"bad_signature","hint":"h"}}}]"#;
        let failure = items_to_retry(bad, &[4]).unwrap_err();
        assert_eq!(
            (&*failure.to_string(), failure.next_step()),
            ("the node rejected the load: m", Some("h"))
        );
        let whole = br#"{"jsonrpc":"2.0","id":null,"error":{"code":1,"message":"m","data":{"code":"busy"}}}"#;
        assert_eq!(items_to_retry(whole, &[4, 5]).unwrap(), [4, 5]);
    }

    /// An item that the node keeps rejecting until the deadline does not count as accepted.
    #[test]
    fn an_item_rejected_until_the_deadline_is_not_counted_as_accepted() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = Url::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        let node = std::thread::spawn(move || {
            let (mut socket, _) = listener.accept().unwrap();
            let body = r#"{"id":null,"error":{"code":1,"message":"m","data":{"code":"busy"}}}"#;
            let answer = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            let mut byte = [0];
            let mut tail = [0; 2];
            while socket.read_exact(&mut byte).is_ok() {
                tail = [tail[1], byte[0]];
                if tail == *b"}]" {
                    socket.write_all(answer.as_bytes()).unwrap();
                }
            }
        });
        let items = [Item { due: Duration::ZERO, number: 0, hex: b"ab".to_vec().into() }];
        let mut connection = Connection::open(&url).unwrap();
        // On a busy machine the time may be over before the first call.
        let mut attempts = (1..100_u32).map(|pauses| {
            let begun = Instant::now();
            submit(&mut connection, "m", &items, begun, begun + PAUSE * 4 * pauses).unwrap()
        });
        let sent = attempts.find(|sent| !sent.calls.is_empty()).unwrap();
        assert!(sent.taken == 0 && sent.put_off >= 1, "{sent:?}");
        drop(connection);
        node.join().unwrap();
    }

    #[test]
    fn a_batch_is_one_json_rpc_request_with_an_id_for_each_call() {
        let item = |number: u32| Item { due: Duration::ZERO, number, hex: b"ab".to_vec().into() };
        let body = batch_request_body("m", &[item(0), item(1)], &[0, 1]);
        let read: serde_json::Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(read[1]["params"], serde_json::json!(["0xab"]));
        assert_eq!(read[1]["id"], 1);
    }
}
