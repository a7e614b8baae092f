//! The notices that `synod join` and `synod mine` print while they run: the node's warnings and their ends, port
//! mapping results, and losses caused by reorganisations.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;
use std::time::Instant;

use serde::Serialize;
use synod_api::codes;
use synod_api::diagnosis::{ISOLATED, LOW_WORK, WarningChange, WarningTracker, with_data_directory};
use synod_api::types::{Concern, NatView, ReorganisationView, StatusView, TransactionStatus};
use synod_types::{BlockHash, UnixMillis};
use synod_wallet::home::Home;
use synod_wallet::payments::dropped::{DroppedPayment, find_and_record};

use crate::client::Node;
use crate::client::local_node::LocalNode;
use crate::node_flags::with_node_flags;
use crate::output::escape_line;
use crate::reachability::{lost_port_warning, nat_advice};

/// The name of the file in which the wallet lists the chain reorganisations that it has already checked for
/// lost payments, so that it warns about each only once.
const REPORTED_FILE: &str = "reported-reorganisations";
/// The maximum number of entries in [`REPORTED_FILE`].
const REPORTED_LIMIT: usize = 128;
/// The maximum size of [`REPORTED_FILE`].
const REPORTED_FILE_BYTES: usize = 64 * 1024;
/// The maximum number of chain reorganisations to read from a node's status response. An honest node never
/// lists more than this.
const STATUS_LIMIT: usize = 16;

/// An event to report to the user, as text or as one JSON object.
#[derive(Debug, Serialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub(crate) enum Notice {
    Isolated {
        message: String,
        hint: String,
    },
    PortMapping {
        message: String,
        #[serde(flatten)]
        nat: NatView,
    },
    Reconnected {
        message: String,
        peers: u32,
    },
    Reorganisation {
        message: String,
        #[serde(flatten)]
        dropped: ReorganisationView,
        payments: Vec<DroppedPayment>,
    },
    Warning {
        code: String,
        message: String,
        hint: String,
    },
    WarningEnded {
        code: String,
        message: String,
    },
}

/// A tracker that compares a node's successive statuses, so that each event is reported only once.
#[derive(Default)]
pub(crate) struct Notices {
    warnings: WarningTracker,
    nat: Option<NatView>,
    /// The reorganisations that were listed in the node's previous status.
    known: BTreeSet<(UnixMillis, BlockHash)>,
}

impl Notices {
    /// Creates a tracker that reports the warnings of its first status without waiting whether they last.
    pub(crate) fn immediate() -> Self {
        Self { warnings: WarningTracker::immediate(), ..Self::default() }
    }

    /// Returns a notice for each warning of the node that has begun or ended.
    pub(crate) fn warning_changes(&mut self, status: &StatusView) -> Vec<Notice> {
        let notice = |change| match change {
            WarningChange::Began(Concern { code, sentence: message, hint, .. }) => match code.as_str() {
                ISOLATED => Notice::Isolated { message, hint },
                _ => Notice::Warning { code, message, hint },
            },
            WarningChange::Ended { code, sentence: message } => match code.as_str() {
                ISOLATED => Notice::Reconnected { message, peers: status.peers },
                _ => Notice::WarningEnded { code, message },
            },
        };
        self.warnings.update(status, Instant::now()).into_iter().map(notice).collect()
    }

    /// Returns a notice if the state of the port mapping has changed.
    pub(crate) fn port_mapping_change(&mut self, status: &StatusView) -> Option<Notice> {
        let nat = status.reach.as_ref()?.nat.as_ref()?;
        if self.nat.replace(nat.clone()).as_ref() == Some(nat) || *nat == NatView::BehindRouter {
            return None;
        }
        let lost_port = status.reach.as_ref().and_then(lost_port_warning);
        Some(Notice::PortMapping { message: lost_port.or_else(|| nat_advice(nat))?, nat: nat.clone() })
    }

    /// Returns a notice for each unreported reorganisation from `since` onwards that affected the node or the
    /// wallet, oldest first.
    pub(crate) fn unreported_reorganisations(
        &mut self,
        node: &Node,
        status: &StatusView,
        since: UnixMillis,
    ) -> Vec<Notice> {
        let identity = |reorg: &ReorganisationView| (reorg.time, reorg.first_block);
        let mut notices = Vec::new();
        for dropped in status.reorganisations.iter().take(STATUS_LIMIT).rev() {
            if dropped.time < since || self.known.contains(&identity(dropped)) {
                continue;
            }
            let payments = dropped_payments(node, dropped);
            if dropped.affects_node() || !payments.is_empty() {
                notices.push(Notice::Reorganisation {
                    message: dropped.to_string(),
                    dropped: dropped.clone(),
                    payments,
                });
            }
        }
        self.known = status.reorganisations.iter().take(STATUS_LIMIT).map(identity).collect();
        notices
    }
}

/// Puts the node's data directory into the commands that its warnings suggest.
pub(crate) fn insert_data_directory(status: &mut StatusView, folder: &Path) {
    for concern in &mut status.concerns {
        concern.hint = with_data_directory(&concern.hint, folder);
    }
}

/// Calls [`insert_data_directory`] if `node` is the one that `synod init` or `synod join` has set up on this machine.
pub(crate) fn insert_local_data_directory(status: &mut StatusView, node: &Node) {
    if status.concerns.iter().any(|concern| concern.code == codes::CHAIN_TIME)
        && let Some(folder) =
            LocalNode::of(status.genesis_hash).and_then(|local| local.data_directory_if_serving(node.url()))
    {
        insert_data_directory(status, &folder);
    }
}

/// Returns the reasons why the blocks of a proof-of-work node are less certain than their depth suggests. A test
/// network's nodes get a warning only while they are isolated.
pub(crate) fn settlement_warnings(status: &StatusView) -> Vec<String> {
    let mut warnings = Vec::new();
    if status.testnet && status.isolation().is_none() {
        return warnings;
    }
    if status.may_be_on_own_branch() {
        let warning =
            "this node has no peer that confirms its newest blocks, so even settled blocks may be dropped";
        warnings.push(warning.to_owned());
    } else if let Some(concern) = status.branch_warning() {
        warnings.push(format!("the node reports: {}", escape_line(&concern.sentence)));
    }
    warnings.extend(low_work_warning(status));
    warnings
}

/// Returns the node's warning that its deep blocks have little work on top, if there is one.
pub(crate) fn low_work_warning(status: &StatusView) -> Option<String> {
    let concern = status.concerns.iter().find(|concern| concern.code == LOW_WORK)?;
    Some(format!("the node reports: {}", escape_line(&concern.sentence)))
}

/// Warns about chain reorganisations that affected this wallet's payments or the queried node, unless an
/// earlier wallet command has already reported them.
pub(crate) fn warn_of_new_reorganisations(node: &Node, status: &StatusView, home: &Home) {
    let path = home.wallet().join(REPORTED_FILE);
    // If the file cannot be read or written, the only consequence is a repeated warning.
    let mut reported: BTreeSet<_> =
        synod_files::read::read_json(&path, REPORTED_FILE_BYTES).unwrap_or_default();
    let mut notices = Notices { known: reported.clone(), ..Notices::default() };
    for notice in notices.unreported_reorganisations(node, status, UnixMillis(0)) {
        if let Notice::Reorganisation { message, payments, .. } = notice {
            node.warn(message);
            for payment in payments {
                node.warn(describe_dropped_payment(&payment));
            }
        }
    }
    if notices.known.is_subset(&reported) {
        return;
    }
    // Entries that this node does not list are kept, because the wallet may use several nodes in turn.
    reported.extend(notices.known);
    let newest: Vec<_> = reported.iter().rev().take(REPORTED_LIMIT).collect();
    let _ = synod_files::write::replace_shared_with(&path, |file| Ok(serde_json::to_writer(file, &newest)?));
}

/// Returns the wallet's payments that a reorganisation dropped. The wallet records that the user is told of them.
pub(crate) fn dropped_payments(node: &Node, dropped: &ReorganisationView) -> Vec<DroppedPayment> {
    Home::locate().map_or_default(|home| find_and_record(&home.wallet(), node, dropped))
}

pub(crate) fn describe_dropped_payment(payment: &DroppedPayment) -> String {
    let DroppedPayment { id, from, value, .. } = payment;
    let to = payment.to.as_deref().unwrap_or("a new contract");
    let status = match payment.status {
        TransactionStatus::Included => "has been included again".to_owned(),
        TransactionStatus::Pending if payment.outgoing => {
            let command = with_node_flags(&format!("synod wallet cancel {id}"));
            format!("is pending again; to withdraw it, run `{command}`")
        }
        TransactionStatus::Pending => "is pending again".to_owned(),
        TransactionStatus::Unknown => {
            let command = with_node_flags(&format!("synod chain tx {id}"));
            format!("was not found on the new branch; check it with `{command}`")
        }
    };
    format!("payment {id} of {value} from {from} to {to} was dropped, and {status}")
}

impl fmt::Display for Notice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Isolated { message, hint } | Self::Warning { message, hint, .. } => {
                write!(formatter, "! {}\n  {}", escape_line(message), escape_line(&with_node_flags(hint)))
            }
            Self::PortMapping { message, .. } => formatter.write_str(message),
            Self::Reconnected { message, .. } | Self::WarningEnded { message, .. } => {
                formatter.write_str(&escape_line(message))
            }
            Self::Reorganisation { message, payments, .. } => {
                write!(formatter, "! {}", escape_line(message))?;
                payments
                    .iter()
                    .try_for_each(|payment| write!(formatter, "\n  {}", describe_dropped_payment(payment)))
            }
        }
    }
}
