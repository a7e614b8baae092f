//! A proxy that falsifies the responses of a real node.

use std::io::Write;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use synod_api::types::ApiError;

use super::node::read_request;

pub type Answer = Result<Value, ApiError>;
type Responder = Box<dyn FnMut(&Call<'_>) -> Answer + Send>;

pub struct FalsifyingProxy {
    pub url: String,
    responder: Arc<Mutex<Responder>>,
}

pub struct Call<'a> {
    pub method: &'a str,
    pub params: &'a Value,
    node: &'a str,
}

impl Call<'_> {
    pub fn forward(&self) -> Answer {
        super::call_rpc(self.node, self.method, self.params.clone())
    }

    /// The true answer with another value at a JSON pointer.
    pub fn forward_with_field(&self, pointer: &str, value: Value) -> Answer {
        let mut answer = self.forward()?;
        *answer.pointer_mut(pointer).unwrap() = value;
        Ok(answer)
    }
}

impl FalsifyingProxy {
    pub fn in_front_of(node: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let responder: Arc<Mutex<Responder>> = Arc::new(Mutex::new(Box::new(|call| call.forward())));
        let proxy =
            Self { url: format!("http://{}", listener.local_addr().unwrap()), responder: responder.clone() };
        let answer = move |request: &Value| {
            let call =
                Call { method: request["method"].as_str().unwrap(), params: &request["params"], node: &node };
            match responder.lock().unwrap()(&call) {
                Ok(result) => json!({"id": request["id"], "result": result}),
                Err(refusal) => {
                    json!({"id": request["id"], "error": {"code": 1, "message": refusal.message, "data": refusal.to_data()}})
                }
            }
        };
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let Some(request) = read_request(&mut stream) else { continue };
                let body = request
                    .as_array()
                    .map_or_else(|| answer(&request), |all| all.iter().map(&answer).collect());
                let _ = stream.write_all(format!("HTTP/1.0 200 OK\r\n\r\n{body}").as_bytes());
            }
        });
        proxy
    }

    pub fn respond_with(&self, responder: impl FnMut(&Call<'_>) -> Answer + Send + 'static) {
        *self.responder.lock().unwrap() = Box::new(responder);
    }
}
