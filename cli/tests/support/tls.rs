//! A TLS proxy for `localhost` that forwards one request per connection to a node.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// Its certificate, which is signed by itself.
pub const CERTIFICATE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/tls/localhost.pem");

/// Starts a proxy for the node at `HOST:PORT`, and returns its port. It ends with the tests.
pub fn proxy(node: String) -> u16 {
    let key = PrivateKeyDer::from_pem_slice(include_bytes!("../fixtures/tls/localhost.key")).unwrap();
    let chain = vec![CertificateDer::from_pem_file(CERTIFICATE).unwrap()];
    #[expect(deprecated, reason = "the client uses this provider, too")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder =
        ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
    let config = Arc::new(builder.with_no_client_auth().with_single_cert(chain, key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let session = ServerConnection::new(Arc::clone(&config)).unwrap();
            let node = node.clone();
            // A client that does not trust the certificate breaks off.
            std::thread::spawn(move || pass_on(StreamOwned::new(session, client), &node).ok());
        }
    });
    port
}

fn pass_on(client: impl Read + Write, node: &str) -> io::Result<()> {
    let mut client = BufReader::new(client);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && client.read_line(&mut head)? > 0 {}
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    client.read_exact(&mut body)?;
    let mut node = TcpStream::connect(node)?;
    if !head.contains("Upgrade: websocket") {
        head = head.replacen("\r\n", "\r\nconnection: close\r\n", 1);
    }
    node.write_all(&[head.as_bytes(), &body].concat())?;
    io::copy(&mut node, client.get_mut())?;
    client.get_mut().flush()
}
