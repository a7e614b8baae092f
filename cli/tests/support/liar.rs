//! A proxy that falsifies the responses of a real node.

use std::io::Write;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use synod_api::types::Refusal;

use super::node::read_request;

pub type Answer = Result<Value, Refusal>;
type Lie = Box<dyn FnMut(&Call<'_>) -> Answer + Send>;

pub struct Liar {
    pub url: String,
    lie: Arc<Mutex<Lie>>,
}

pub struct Call<'a> {
    pub method: &'a str,
    pub params: &'a Value,
    node: &'a str,
}

impl Call<'_> {
    pub fn truth(&self) -> Answer {
        super::ask(self.node, self.method, self.params.clone())
    }

    /// The true answer with another value at a JSON pointer.
    pub fn with(&self, pointer: &str, value: Value) -> Answer {
        let mut answer = self.truth()?;
        *answer.pointer_mut(pointer).unwrap() = value;
        Ok(answer)
    }
}

impl Liar {
    pub fn before(node: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let lie: Arc<Mutex<Lie>> = Arc::new(Mutex::new(Box::new(|call| call.truth())));
        let liar = Self { url: format!("http://{}", listener.local_addr().unwrap()), lie: lie.clone() };
        let answer = move |request: &Value| {
            let call =
                Call { method: request["method"].as_str().unwrap(), params: &request["params"], node: &node };
            match lie.lock().unwrap()(&call) {
                Ok(result) => json!({"id": request["id"], "result": result}),
                Err(no) => {
                    json!({"id": request["id"], "error": {"code": 1, "message": no.message, "data": no.to_data()}})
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
        liar
    }

    pub fn answers(&self, lie: impl FnMut(&Call<'_>) -> Answer + Send + 'static) {
        *self.lie.lock().unwrap() = Box::new(lie);
    }
}
