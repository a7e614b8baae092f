//! The fault proxy's main loop. It accepts commands, expires timed faults, and applies the active faults to
//! links and nodes.

use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::forward;
use super::nodes::Nodes;
use super::table::{Links, Table};
use super::{Answer, Order};
use crate::plan::Link;

/// The maximum length of a control command, in bytes.
const LINE_LIMIT: usize = 64 * 1024;
/// The timeout for a client to send its command.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The interval at which the proxy checks that the network's directory still exists.
const FOLDER_PAUSE: Duration = Duration::from_millis(200);

/// The fault proxy's state: the active faults, and the links and nodes to which they apply.
struct Controller {
    table: Table,
    links: watch::Sender<Links>,
    /// The handle through which faults are applied to node processes. `None` in tests that inject only
    /// network faults, and while the handle is lent to a blocking task.
    nodes: Option<Nodes>,
}

/// Runs the fault proxy until it is told to stop, or the network's directory disappears. `listening` is
/// called with the control address.
///
/// # Errors
/// Fails if a port is in use.
pub async fn serve(
    links: Vec<Link>,
    nodes: Option<Nodes>,
    listening: impl FnOnce(SocketAddr),
) -> std::io::Result<()> {
    let (links_sender, watched) = watch::channel(Links::new());
    for link in links {
        let listener = forward::listen(link.listen).await?;
        tokio::spawn(forward::accept(listener, link, watched.clone()));
    }
    let control = TcpListener::bind(("127.0.0.1", 0)).await?;
    listening(control.local_addr()?);
    let mut controller = Controller { table: Table::default(), links: links_sender, nodes };
    loop {
        let next_end = controller.table.next_expiry();
        let over = async {
            match next_end {
                Some(end) => sleep_until(end).await,
                None => pending().await,
            }
        };
        tokio::select! {
            accepted = control.accept() => {
                let (stream, _) = accepted?;
                // A command takes effect even if its client disconnects before the response.
                if controller.handle_command(stream).await.unwrap_or(false) {
                    return Ok(());
                }
            }
            () = sleep(FOLDER_PAUSE), if controller.nodes.is_some() => {
                if controller.nodes.as_ref().is_some_and(Nodes::resume_if_directory_gone) {
                    return Ok(());
                }
            }
            // No client awaits an error here. A node that fails to restart shows up as stopped.
            () = over => {
                controller.drop_ended_node_faults();
                drop(controller.apply_faults().await);
            }
        }
    }
}

impl Controller {
    /// Reads and executes one command. Returns true if the command was [`Order::Stop`].
    async fn handle_command(&mut self, stream: TcpStream) -> std::io::Result<bool> {
        let (reader, mut writer) = stream.into_split();
        let mut line = String::new();
        let mut limited = BufReader::new(reader.take(LINE_LIMIT as u64));
        // A silent client must not block other clients.
        if timeout(TIMEOUT, limited.read_line(&mut line)).await.is_err() {
            return Ok(false);
        }
        let Ok(order) = serde_json::from_str::<Order>(&line) else { return Ok(false) };
        let stops = order == Order::Stop;
        let answer = self.execute_order(order).await;
        let mut text = serde_json::to_string(&answer).expect("answers serialize");
        text.push('\n');
        writer.write_all(text.as_bytes()).await?;
        Ok(stops)
    }

    /// Removes the pause and crash faults of nodes that the user has meanwhile killed or restarted.
    fn drop_ended_node_faults(&mut self) {
        for (effect, node) in self.nodes.as_mut().map_or_default(Nodes::take_ended_faults) {
            self.table.remove_node_from_faults(effect, node);
        }
    }

    async fn execute_order(&mut self, order: Order) -> Answer {
        self.drop_ended_node_faults();
        let begun = match order {
            Order::Begin(fault) => self.table.add_fault(fault, Instant::now()),
            Order::Heal { names } => {
                self.table.heal(&names);
                Ok(())
            }
            // Do not restart killed nodes, because the whole network is being stopped.
            Order::Stop => {
                if let Some(nodes) = self.nodes.take() {
                    nodes.clear_faults();
                }
                Ok(())
            }
            Order::Ping | Order::Show => Ok(()),
        };
        let settled = self.apply_faults().await;
        self.table.status_response(Instant::now(), begun.and(settled).err())
    }

    /// Removes expired faults, and applies the remaining faults to the links and nodes.
    async fn apply_faults(&mut self) -> Result<(), String> {
        self.table.expire(Instant::now());
        self.links.send_replace(self.table.link_conditions());
        let Some(mut nodes) = self.nodes.take() else { return Ok(()) };
        let wanted = self.table.node_states();
        // Killing a node blocks for a moment, and the links must keep forwarding meanwhile.
        let settled = tokio::task::spawn_blocking(move || {
            let settled = nodes.apply_faults(&wanted).map_err(|error| error.to_string());
            (nodes, settled)
        });
        let (nodes, settled) = settled.await.map_err(|error| error.to_string())?;
        self.nodes = Some(nodes);
        settled
    }
}
