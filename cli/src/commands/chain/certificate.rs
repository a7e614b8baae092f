//! `synod chain certificate` prints the committee's proof that a block is final.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{BlockReference, CertificateView};
use synod_client::failure::Outcome;
use synod_types::Height;

use crate::context::Context;

/// Show the committee certificate that proves a block is final
///
/// A certificate finalises its block and all earlier blocks. If the requested block has no certificate of its
/// own, the certificate of the next certified block is shown.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain certificate\n  synod chain certificate 12 --json | jq -r .certificate"
)]
pub(crate) struct Certificate {
    /// Height of the block [default: the latest certified block]
    height: Option<u64>,
}

/// The output of `synod chain certificate`. The JSON form includes the node's response unchanged.
#[derive(Debug, Serialize)]
struct CertificateReport {
    #[serde(flatten)]
    view: CertificateView,
    /// The fault assumption that must hold for the certificate to prove finality, such as a limit on the
    /// number of Byzantine validators.
    #[serde(skip_serializing_if = "Option::is_none")]
    assumes: Option<String>,
    #[serde(skip)]
    asked: u64,
}

impl Certificate {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let at = self.height.map(|height| BlockReference::Height(Height(height)));
        let node = context.node_of_wallet_network()?.node;
        let view = node.certificate(at)?;
        let assumes = view.weakest.as_ref().map(|weakest| weakest.assumes.clone());
        let asked = self.height.unwrap_or(view.height.0);
        context.output.result(&CertificateReport { view, assumes, asked });
        Ok(())
    }
}

impl fmt::Display for CertificateReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view = &self.view;
        writeln!(formatter, "✓ block {} is final", self.asked)?;
        if self.asked != view.height.0 {
            writeln!(formatter, "  by       the certificate of block {} above it", view.height)?;
        }
        writeln!(formatter, "  block    {}", view.block_hash)?;
        writeln!(formatter, "  slot     {} of epoch {}", view.position.slot, view.position.epoch)?;
        let signers: Vec<String> = view.signers.iter().map(ToString::to_string).collect();
        writeln!(formatter, "  signers  members {} ({} are needed)", signers.join(", "), view.quorum)?;
        if let Some(assumption) = &self.assumes {
            writeln!(formatter, "  safe if  {assumption}")?;
        }
        if let Some(weakest) = view.weakest.as_ref().filter(|weakest| weakest.epoch != view.position.epoch.0)
        {
            writeln!(formatter, "           in epoch {}, which {} ordered", weakest.epoch, weakest.ordering)?;
        }
        write!(formatter, "  bytes    {}", view.certificate)
    }
}
