//! The reasons for which a session with a peer ends, during or after its handshake.

use super::frame::{FrameError, HelloError};

/// Why a session ended.
#[derive(Debug, thiserror::Error)]
pub(super) enum End {
    #[error("this node closed the connection")]
    Cancelled,
    #[error("this node is shutting down")]
    Shutdown,
    #[error("the network is closed, and the peer is neither a member nor listed")]
    NotAdmitted,
    #[error("the peer does not admit this node")]
    Refused,
    #[error(transparent)]
    Hello(#[from] HelloError),
    #[error(transparent)]
    Frame(#[from] FrameError),
}
