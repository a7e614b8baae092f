//! Tests `synod node`: the process, its servers and its data.

mod access;
mod backup;
mod check;
mod clean_stop;
mod clocks;
mod copies;
mod damage;
mod ethereum_tools;
pub(crate) mod explorer;
mod fees;
mod followers;
mod hash_split;
mod health;
mod hung_volume;
mod mounted_keys;
mod orderings;
mod peers;
mod probes;
mod process;
mod recovery;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod restart_memory;
pub(crate) mod snapshots;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod stalls;
mod threads;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod verdicts;
