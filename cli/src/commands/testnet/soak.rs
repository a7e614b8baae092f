//! `synod testnet soak`: kills nodes under load, and checks that nothing is lost.

use std::fmt;
use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_testnet::network::Testnet;
use synod_testnet::soak::{CommitteeReport, SoakOptions, SoakReport, soak};

use super::to_failure;
use crate::context::Context;
use crate::output::count;

/// Kill nodes under load, and check that nothing is lost
///
/// Under proof of work, the soak test repeatedly kills one node or all nodes. Under a committee, it
/// repeatedly kills the leader, or any member if there is no leader. It then kills all members at once,
/// pauses one member, stops enough members to lose the quorum, and finally wipes one member's data and lets
/// that member rejoin.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod testnet soak --kills 20 --json\n  synod testnet soak --kills 100 --pause 60 --outage 600"
)]
pub(crate) struct Soak {
    /// Total number of kills; an interrupted soak continues where it stopped
    #[arg(long, default_value_t = 20)]
    kills: u32,
    /// The seed that determines which nodes are killed, and when
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of dev accounts that send payments
    #[arg(long, default_value_t = 4)]
    payers: u8,
    /// Under a committee: seconds for which one member is paused
    #[arg(long, default_value_t = 10, value_name = "SECONDS", value_parser = crate::duration::whole_seconds_parser::<u64>(0..=u64::MAX))]
    pause: u64,
    /// Under a committee: seconds for which the network is left without a quorum
    #[arg(long, default_value_t = 10, value_name = "SECONDS", value_parser = crate::duration::whole_seconds_parser::<u64>(0..=u64::MAX))]
    outage: u64,
}

impl Soak {
    pub(super) fn run(self, testnet: &Testnet, context: &Context) -> Outcome<()> {
        let progress = context.output.progress("soaking");
        let begun = Instant::now();
        let options = SoakOptions {
            kills: self.kills,
            seed: self.seed,
            payers: self.payers,
            pause: Duration::from_secs(self.pause),
            outage: Duration::from_secs(self.outage),
        };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|error| Failure::failed(codes::SYSTEM, error.to_string()))?;
        let soaked = runtime.block_on(soak(testnet, &options, |report| {
            progress.set_message(format!(
                "{} of {} kills, {} transfers acknowledged, height {}",
                report.kills, options.kills, report.acknowledged, report.height
            ));
        }));
        drop(progress);
        let report = soaked.map_err(to_failure)?;
        let violated = !report.violations.is_empty();
        context.output.result(&SoakOutput { report, seconds: begun.elapsed().as_secs() });
        if violated {
            return Err(Failure::new(
                Exit::Verification,
                codes::SOAK,
                "the soak found violations; they are listed above",
            ));
        }
        Ok(())
    }
}

#[derive(Serialize)]
struct SoakOutput {
    #[serde(flatten)]
    report: SoakReport,
    seconds: u64,
}

impl fmt::Display for SoakOutput {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let report = &self.report;
        writeln!(
            formatter,
            "kills            {} ({} of all nodes at once)",
            report.kills, report.kills_of_all
        )?;
        writeln!(
            formatter,
            "transfers        {} submitted, {} acknowledged",
            report.submitted, report.acknowledged
        )?;
        writeln!(formatter, "height           {}", report.height)?;
        writeln!(formatter, "slowest return   {} ms", report.slowest_return_ms)?;
        if let Some(found) = &report.committee {
            write_committee(found, formatter)?;
        }
        write!(formatter, "violations       {}", report.violations.len())?;
        for violation in &report.violations {
            write!(formatter, "\n  {violation}")?;
        }
        Ok(())
    }
}

fn write_committee(found: &CommitteeReport, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
    let ms = |value: Option<u64>| value.map_or("-".to_owned(), |value| format!("{value} ms"));
    writeln!(
        formatter,
        "gap              median {}, p90 {}, longest {} after {} of one member",
        ms(found.gap_ms(50)),
        ms(found.gap_ms(90)),
        ms(found.gap_ms(100)),
        count(found.gaps_ms.len() as u64, "kill")
    )?;
    writeln!(formatter, "reads            {} linearizable reads answered and checked", found.reads)?;
    writeln!(formatter, "all killed       next block after {}", ms(found.after_all_ms))?;
    if let Some(behind) = found.paused_behind {
        let gap = ms(found.paused_gap_ms);
        let caught_up = ms(found.paused_caught_up_ms);
        writeln!(
            formatter,
            "one paused       longest gap {gap}; {behind} blocks behind, caught up after {caught_up}"
        )?;
    }
    writeln!(formatter, "no quorum        next block after {}", ms(found.after_outage_ms))?;
    let regained = match found.disk_regained {
        Some(true) => "did not vote without its vote journal, rejoined, and votes again",
        Some(false) => "does not vote after it rejoined",
        None => "-",
    };
    writeln!(formatter, "disk lost        {regained}")
}
