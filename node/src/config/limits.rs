//! The configurable limits in the `[rpc]` and `[pool]` sections of `node.toml`.
//!
//! A limit is written to the file only if the operator has set it, because earlier releases reject unknown
//! keys.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use synod_pool::{COMMON_WINDOW, PoolLimits};

use super::{Config, ConfigError, RpcConfig};
use crate::rpc::RpcLimits;
use crate::rpc::limits::{Rate, TrustedProxies};
use crate::serving::descriptors::Shares;

/// The `[pool]` section of `node.toml`, which configures the mempool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PoolConfig {
    /// The maximum number of pending transactions per account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_per_account: Option<u32>,
}

impl PoolConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the mempool's limits under these settings.
    pub(crate) fn limits(&self) -> PoolLimits {
        let usual = PoolLimits::default();
        PoolLimits {
            nonces_per_sender: self.max_per_account.map_or(usual.nonces_per_sender, u64::from),
            ..usual
        }
    }
}

impl RpcConfig {
    /// Returns the trusted proxies. An invalid list, which [`Config::check`] rejects, trusts no proxy.
    pub(crate) fn proxies(&self) -> TrustedProxies {
        TrustedProxies::parse(&self.trusted_proxies).unwrap_or_default()
    }

    /// Returns the RPC server's limits under these settings.
    pub(crate) fn limits(&self) -> RpcLimits {
        let usual = RpcLimits::default();
        let rate = |per_second: u32| Rate { per_second, burst: per_second.saturating_mul(2) };
        let above_loopback = self.calls_per_second.filter(|calls| *calls > usual.loopback_rate.per_second);
        let connections = self.max_connections.map_or(usual.connections, |most| most as usize);
        let response_bytes = self
            .max_response_size
            .and_then(|size| u32::try_from(size.0).ok())
            .unwrap_or(usual.response_bytes);
        RpcLimits {
            response_bytes,
            message_response_bytes: response_bytes / 4,
            output_bytes: (response_bytes as usize).saturating_mul(4),
            connections,
            connections_of_one: self
                .max_connections_per_caller
                .map_or(usual.connections_of_one, |most| most as usize),
            queued_connections: self
                .max_queued_connections
                .map_or(usual.queued_connections, |most| most as usize),
            websockets: self.max_connections.map_or(usual.websockets, |most| most / 4),
            // Each connection may have a call that waits for a thread.
            waiting_reads: usual.waiting_reads.max(connections),
            waiting_executions: usual.waiting_executions.max(connections),
            batch: self.max_batch.unwrap_or(usual.batch),
            calls: self.max_calls.map_or(usual.calls, |most| most as usize),
            subscriptions: self.max_subscriptions.unwrap_or(usual.subscriptions),
            filter_values: self.max_filter_values.map_or(usual.filter_values, |most| most as usize),
            rate: self.calls_per_second.map_or(usual.rate, rate),
            loopback_rate: above_loopback.map_or(usual.loopback_rate, rate),
            ..usual
        }
    }
}

impl Config {
    /// Returns the listeners' connection limits, reduced to fit this process's limit on open files.
    pub(crate) fn connection_limits(&self) -> Shares {
        let rpc = self.rpc.limits();
        Shares::for_this_process(rpc.connections, rpc.queued_connections, self.getwork.enabled)
    }

    /// Returns the default configuration with every optional limit set to its effective default, for
    /// generating the manual.
    pub(super) fn with_explicit_default_limits() -> Self {
        let mut config = Self::default();
        let rpc = RpcLimits::default();
        config.storage.cache = Some(super::Size(config.storage.cache_bytes() as u64));
        config.storage.keep = Some(Default::default());
        config.storage.keep_state = Some(Default::default());
        config.rpc.max_connections = u32::try_from(rpc.connections).ok();
        config.rpc.max_connections_per_caller = u32::try_from(rpc.connections_of_one).ok();
        config.rpc.max_queued_connections = u32::try_from(rpc.queued_connections).ok();
        config.rpc.max_batch = Some(rpc.batch);
        config.rpc.max_calls = u32::try_from(rpc.calls).ok();
        config.rpc.max_subscriptions = Some(rpc.subscriptions);
        config.rpc.max_filter_values = u32::try_from(rpc.filter_values).ok();
        config.rpc.max_response_size = Some(super::Size(rpc.response_bytes.into()));
        config.rpc.calls_per_second = Some(rpc.rate.per_second);
        config.pool.max_per_account = u32::try_from(PoolLimits::default().nonces_per_sender).ok();
        config
    }

    pub(super) fn check_limits(&self) -> Result<(), ConfigError> {
        let within = |key, value: Option<u32>, range: RangeInclusive<u64>| match value {
            Some(value) if !range.contains(&u64::from(value)) => Err(ConfigError::Value {
                key,
                problem: format!("must be from {} to {}", range.start(), range.end()),
            }),
            _ => Ok(()),
        };
        within("rpc.max_connections", self.rpc.max_connections, 8..=2_048)?;
        let half = self.rpc.limits().connections as u64 / 2;
        within("rpc.max_connections_per_caller", self.rpc.max_connections_per_caller, 1..=half)?;
        within("rpc.max_queued_connections", self.rpc.max_queued_connections, 0..=4_096)?;
        within("rpc.max_batch", self.rpc.max_batch, 1..=50_000)?;
        within("rpc.max_calls", self.rpc.max_calls, 1..=8_192)?;
        // The explorer needs a few subscriptions.
        within("rpc.max_subscriptions", self.rpc.max_subscriptions, 4..=65_536)?;
        within("rpc.max_filter_values", self.rpc.max_filter_values, 1..=20_000)?;
        // Wallets rely on the default size, so the limit can only be raised.
        if self.rpc.max_response_size.is_some_and(|size| !(16 << 20..=1 << 30).contains(&size.0)) {
            let problem = "must be from 16 MiB to 1 GiB".to_owned();
            return Err(ConfigError::Value { key: "rpc.max_response_size", problem });
        }
        within("rpc.calls_per_second", self.rpc.calls_per_second, 1..=1_000_000)?;
        // The upper bound is low because each insertion into the mempool scans the sender's queue.
        within("pool.max_per_account", self.pool.max_per_account, COMMON_WINDOW..=8_192)
    }
}
