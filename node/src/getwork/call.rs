//! Parses and encodes JSON-RPC 1.0 as miners use it, with positional parameters and no version field. Every
//! response contains the request's id, a result and an error, one of which is null.

use serde::Deserialize;
use serde_json::{Value, json};
use synod_types::block::HEADER_LENGTH;

use super::layout;
use super::units::Unit;

/// A miner's request.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Call {
    /// A request for a block header to mine: `getwork` without parameters.
    Work,
    /// A `getwork` call that submits a solved block header. Holds `None` if the submitted data is not a valid
    /// header.
    Solution(Option<Box<[u8; HEADER_LENGTH]>>),
    /// Any other method.
    Unknown,
}

/// The code and the message of a JSON-RPC error.
pub(super) type Fault = (i32, &'static str);

/// The error for a request body that is not valid JSON.
pub(super) const PARSE_ERROR: Fault = (-32700, "the request is not JSON");
/// The error for valid JSON that is not a JSON-RPC request.
pub(super) const INVALID_REQUEST: Fault = (-32600, "the request is not a JSON-RPC call");
/// The error for any method other than `getwork`.
pub(super) const METHOD_NOT_FOUND: Fault = (-32601, "Method not found");
/// The error for parameters that `getwork` does not accept.
pub(super) const INVALID_PARAMETERS: Fault = (-32602, "getwork takes no parameter, or one: the data in hex");

#[derive(Deserialize)]
struct Request {
    method: String,
    #[serde(default)]
    params: Value,
    #[serde(default)]
    id: Value,
}

/// Parses a request body. Returns the request's id, and the call or the error to respond with.
pub(super) fn parse_request(body: &[u8]) -> (Value, Result<Call, Fault>) {
    let request: Request = match serde_json::from_slice(body) {
        Ok(request) => request,
        Err(error) if error.is_data() => return (Value::Null, Err(INVALID_REQUEST)),
        Err(_) => return (Value::Null, Err(PARSE_ERROR)),
    };
    let call =
        if request.method == "getwork" { parse_getwork_params(&request.params) } else { Ok(Call::Unknown) };
    (request.id, call)
}

fn parse_getwork_params(params: &Value) -> Result<Call, Fault> {
    let none = Vec::new();
    let params = match params {
        Value::Null => &none,
        Value::Array(params) => params,
        _ => return Err(INVALID_PARAMETERS),
    };
    match params.as_slice() {
        [] => Ok(Call::Work),
        // Treat malformed data as a wrong solution: miners retry an error forever, but drop a solution after
        // `false`.
        [Value::String(data)] => Ok(Call::Solution(layout::header(data).map(Box::new))),
        _ => Err(INVALID_PARAMETERS),
    }
}

/// Encodes a successful JSON-RPC response.
pub(super) fn success_response(id: &Value, result: &Value) -> String {
    json!({ "result": result, "error": null, "id": id }).to_string()
}

/// Encodes a JSON-RPC error response.
pub(super) fn error_response(id: &Value, code: &Value, message: &str) -> String {
    json!({ "result": null, "error": { "code": code, "message": message }, "id": id }).to_string()
}

/// Encodes a unit of work as the result of `getwork`.
pub(super) fn encode_work(unit: &Unit) -> Value {
    json!({
        "midstate": layout::midstate(&unit.header),
        "data": layout::data(&unit.header),
        "hash1": layout::HASH1,
        "target": layout::target(unit.target),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_in_the_formats_of_real_miners_are_parsed() {
        let ask = b"{\"method\": \"getwork\", \"params\": [], \"id\":0}\r\n";
        assert_eq!(parse_request(ask), (json!(0), Ok(Call::Work)));
        assert_eq!(parse_request(b"{\"method\":\"getwork\"}"), (Value::Null, Ok(Call::Work)));
        let header = [9; HEADER_LENGTH];
        let submit = format!(
            "{{\"method\": \"getwork\", \"params\": [ \"{}\" ], \"id\":1}}\r\n",
            layout::data(&header)
        );
        assert_eq!(parse_request(submit.as_bytes()), (json!(1), Ok(Call::Solution(Some(Box::new(header))))));
        let template = b"{\"method\": \"getblocktemplate\", \"params\": [{\"capabilities\": [\"longpoll\"]}], \"id\":0}\r\n";
        assert_eq!(parse_request(template), (json!(0), Ok(Call::Unknown)));
        let nonsense = b"{\"method\": \"getwork\", \"params\": [\"zz\"], \"id\":\"x\"}";
        assert_eq!(parse_request(nonsense), (json!("x"), Ok(Call::Solution(None))));
    }

    #[test]
    fn each_kind_of_malformed_request_gets_its_json_rpc_error_code() {
        let fault = |body: &[u8]| parse_request(body).1.expect_err("a fault");
        for body in [&b""[..], b"{", b"\xff\xfe", b"{\"method\": \"getwork\"} x", b"GET / HTTP/1.1"] {
            assert_eq!(fault(body), PARSE_ERROR);
        }
        for body in [&b"[]"[..], b"5", b"{}", b"{\"method\": 5}", b"[{\"method\": \"getwork\"}]"] {
            assert_eq!(fault(body), INVALID_REQUEST);
        }
        for params in ["{}", "5", "[1]", "[\"a\", \"b\"]", "[null]", "[[]]"] {
            let body = format!("{{\"method\": \"getwork\", \"params\": {params}}}");
            assert_eq!(fault(body.as_bytes()), INVALID_PARAMETERS, "{params}");
        }
        let deep =
            format!("{{\"method\": \"getwork\", \"params\": {}{}}}", "[".repeat(5000), "]".repeat(5000));
        assert_eq!(fault(deep.as_bytes()), PARSE_ERROR);
    }
}
