//! Implements `rpc.discover`, which describes all methods in an OpenRPC document generated from the method
//! tables.

use serde_json::{Value, json};

use super::arguments::{Form, Parameter};
use super::context::{Answer, Call, json as answer};
use super::ethereum;
use super::methods::{self, Method};

pub(super) async fn document(call: Call<'_>) -> Answer {
    call.into_context()?;
    Ok(answer(&openrpc()))
}

pub(super) fn openrpc() -> Value {
    let methods: Vec<Value> = methods::all().chain(ethereum::methods()).map(describe_method).collect();
    json!({
        "openrpc": "1.3.2",
        "info": { "title": "Synod", "version": env!("CARGO_PKG_VERSION") },
        "methods": methods,
    })
}

fn describe_method(method: &Method) -> Value {
    json!({
        "name": method.name,
        "summary": method.returns,
        "paramStructure": "by-position",
        "params": method.parameters.iter().map(describe_parameter).collect::<Vec<_>>(),
        "result": { "name": "result", "schema": { "description": method.returns } },
    })
}

fn describe_parameter(parameter: &Parameter) -> Value {
    let schema = match parameter.form {
        Form::Phrase(phrase) => json!({ "description": phrase }),
        Form::Count { most, default } => {
            let mut schema = json!({ "type": "integer", "minimum": 1, "maximum": most });
            if let Some(default) = default {
                schema["default"] = default.into();
            }
            schema
        }
    };
    json!({ "name": parameter.name, "required": !parameter.optional, "schema": schema })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the OpenRPC requirements: each method appears once, its parameters have distinct names, and
    /// optional parameters come last.
    #[test]
    fn the_document_describes_every_method() {
        let document = openrpc();
        let methods = document["methods"].as_array().unwrap();
        let mut names: Vec<&str> = methods.iter().map(|method| method["name"].as_str().unwrap()).collect();
        assert!(
            ["synod_submit", "eth_call", "debug_traceCall", "rpc.discover"]
                .iter()
                .all(|name| names.contains(name))
        );
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count);
        for method in methods {
            let params = method["params"].as_array().unwrap();
            let required: Vec<bool> =
                params.iter().map(|param| param["required"].as_bool().unwrap()).collect();
            assert!(required.is_sorted_by(|before, after| before >= after), "{method}");
            let mut names: Vec<&str> = params.iter().map(|param| param["name"].as_str().unwrap()).collect();
            names.sort_unstable();
            assert!(names.array_windows().all(|[previous, next]| previous != next), "{method}");
        }
    }
}
