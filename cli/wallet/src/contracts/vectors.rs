//! Tests the CLI's decoder against the vectors that the explorer's decoder must pass too.

use alloy_json_abi::JsonAbi;
use alloy_primitives::{B256, Bytes};
use serde::Deserialize;
use serde_json::{Value, json};

use super::show::tests::Alice;
use super::{call, event, reason};

#[derive(Deserialize)]
struct Vector {
    about: String,
    kind: String,
    abi: JsonAbi,
    #[serde(default)]
    topics: Vec<B256>,
    data: Bytes,
    output: Option<Bytes>,
    decoded: Option<Value>,
}

fn decode(vector: &Vector) -> Option<Value> {
    let Vector { abi, topics, data, .. } = vector;
    match vector.kind.as_str() {
        "call" => {
            let (function, arguments) = call::decode_arguments(data, abi, &Alice)?;
            let mut decoded = json!({ "name": function.name, "signature": function.signature(), "arguments": arguments.json });
            if let Some(output) = &vector.output {
                decoded["values"] =
                    json!(call::decode_values(&function.outputs, output, &Alice).map(|values| values.json));
            }
            Some(decoded)
        }
        "error" => {
            let reason = json!(reason::decode_custom_error(data, abi, &Alice)?);
            Some(json!({ "name": reason["name"], "arguments": reason["arguments"] }))
        }
        _ => {
            let event = event::describe(topics, data, [abi], &Alice)?;
            Some(json!({ "name": event.name, "arguments": event.arguments }))
        }
    }
}

#[test]
fn abi_data_is_decoded_as_the_test_vectors_specify() {
    let file: Value =
        serde_json::from_str(include_str!("../../../../node/api/src/catalogue/vectors.json")).unwrap();
    for vector in Vec::<Vector>::deserialize(&file["vectors"]).unwrap() {
        assert_eq!(decode(&vector), vector.decoded, "{}", vector.about);
    }
}
