//! Keeps the VMs of finished read-only requests, so that later requests need not analyse the same code and
//! allocate the same buffers again.
//!
//! A VM carries over only empty buffers, and code that is keyed by its hash. Nothing therefore has to be
//! invalidated after a code override, a new block, a fork or a reorganisation.
//!
//! A read-only request caches 32 MiB of code, in addition to that of its running frames, and fails with
//! `limit_exceeded` after 4,096 reloads of dropped code. Every request starts with all its reloads. For a
//! trace, the block's earlier transactions count too, and a `pending` block that exceeds the limit is treated
//! as empty. An idle VM keeps at most 8 MiB, half of which is analysed code.

use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_vm::Vm;

/// How often one request may reload a contract that the VM's cache has dropped. The time limit is not enough,
/// because it cannot interrupt the untraced transactions that run before a call.
pub const CODE_RELOADS: u64 = 4_096;

/// The maximum number of VMs that a ledger keeps between requests. Each holds at most [`Vm::RECYCLED_BYTES`].
pub const IDLE_VMS: usize = 8;

/// The idle VMs that all readers of one ledger share.
#[derive(Clone, Default)]
pub(crate) struct VmPool {
    idle: Arc<Mutex<Vec<Vm>>>,
}

/// The VM of one request. Dropping it returns the VM to its pool.
pub(crate) struct PooledVm<'a> {
    vm: Vm,
    pool: &'a VmPool,
}

impl VmPool {
    /// Returns the most recently used idle VM, or a new VM if none is idle.
    pub(crate) fn take(&self) -> PooledVm<'_> {
        let idle = self.idle().pop();
        PooledVm { vm: idle.unwrap_or_else(|| Vm::for_simulation(CODE_RELOADS)), pool: self }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Vm>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for PooledVm<'_> {
    fn drop(&mut self) {
        // A panic may have interrupted the VM in the middle of an update to its cache.
        if std::thread::panicking() {
            return;
        }
        let mut vm = std::mem::take(&mut self.vm);
        vm.recycle(CODE_RELOADS);
        let mut idle = self.pool.idle();
        if idle.len() < IDLE_VMS {
            idle.push(vm);
        }
    }
}

impl Deref for PooledVm<'_> {
    type Target = Vm;

    fn deref(&self) -> &Vm {
        &self.vm
    }
}

impl DerefMut for PooledVm<'_> {
    fn deref_mut(&mut self) -> &mut Vm {
        &mut self.vm
    }
}
