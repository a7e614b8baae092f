//! Caches and limits the catalogue lookups of one command. A failed lookup only leaves data undecoded.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Once;
use std::time::{Duration, Instant};

use alloy_json_abi::JsonAbi;
use synod_api::catalogue::{Catalogue, ContractView};
use synod_api::types::{BlockReference, ErrorCode};
use synod_wallet::contracts::catalogue_file;

use super::callee::Callee;
use crate::client::{CallError, Node};
use crate::context::Context;

/// The maximum number of lookups that query the node. One transaction can call thousands of addresses.
const MAX_QUERIES: usize = 400;
/// The total time after which no further lookup queries the node.
const MAX_QUERY_TIME: Duration = Duration::from_secs(10);

/// Where an ABI comes from: this machine, or the queried node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AbiSource {
    Local,
    Node,
}

pub(super) struct CatalogueLookups<'a> {
    context: &'a Context,
    node: &'a Node,
    at: BlockReference,
    own: OnceCell<Rc<Catalogue>>,
    contracts: RefCell<BTreeMap<(Callee, AbiSource), Rc<ContractView>>>,
    /// The contracts that have been looked up since [`Self::take_looked_up_contracts`] was last called.
    used: RefCell<BTreeSet<Callee>>,
    own_declarations: RefCell<BTreeMap<Vec<u8>, JsonAbi>>,
    node_declarations: RefCell<BTreeMap<Vec<u8>, JsonAbi>>,
    queries: Cell<usize>,
    query_time: Cell<Duration>,
}

/// Reads the catalogue of the home directory. If that fails, prints a warning and returns an empty catalogue.
pub(crate) fn own_catalogue(context: &Context) -> Catalogue {
    context.home().and_then(|home| catalogue_file::read(&home.catalogue())).unwrap_or_else(|failure| {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            context.output.warning(format_args!(
                "{failure}; `synod contract import FOLDER --replace` writes a new catalogue"
            ));
        });
        Catalogue::default()
    })
}

impl<'a> CatalogueLookups<'a> {
    pub(super) fn new(context: &'a Context, node: &'a Node, at: BlockReference) -> Self {
        Self {
            context,
            node,
            at,
            own: OnceCell::new(),
            contracts: RefCell::default(),
            used: RefCell::default(),
            own_declarations: RefCell::default(),
            node_declarations: RefCell::default(),
            queries: Cell::default(),
            query_time: Cell::default(),
        }
    }

    /// Uses a catalogue that has already been read, instead of the file in the home directory.
    pub(super) fn use_own_catalogue(&mut self, catalogue: Rc<Catalogue>) {
        self.own = catalogue.into();
    }

    /// Makes later lookups use another block. A contract's code is the same in all blocks of a branch, but a proxy's
    /// target is not.
    pub(super) fn move_to_block(&mut self, at: BlockReference) {
        if self.at != at {
            self.at = at;
            self.contracts.get_mut().retain(|_, contract| contract.layers.len() <= 1);
            self.queries.set(self.contracts.get_mut().len() + self.node_declarations.get_mut().len());
            self.used.get_mut().clear();
            self.query_time.take();
        }
    }

    pub(super) fn forget_contracts(&mut self) {
        self.contracts.get_mut().clear();
    }

    /// Looks up the code of a contract.
    pub(super) fn contract(&self, source: AbiSource, contract: &Callee) -> Rc<ContractView> {
        if contract.had_no_code
            || source == AbiSource::Local && self.load_own_catalogue().contracts().is_empty()
        {
            return Rc::default();
        }
        self.used.borrow_mut().insert(contract.clone());
        let Callee { address, implementations, .. } = contract;
        let look_up = |at| match source {
            AbiSource::Local => {
                self.node.identify_traced_contract(self.load_own_catalogue(), *address, implementations, at)
            }
            AbiSource::Node => self.node.traced_contract(*address, implementations, at),
        };
        self.cached(&self.contracts, (contract.clone(), source), || match look_up(self.at) {
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Pruned => {
                look_up(BlockReference::Latest).map(Rc::new)
            }
            found => found.map(Rc::new),
        })
    }

    /// Looks up a selector or an event's topic.
    pub(super) fn declarations(&self, source: AbiSource, selector: &[u8]) -> JsonAbi {
        match source {
            AbiSource::Local => {
                let mut known = self.own_declarations.borrow_mut();
                if known.len() == MAX_QUERIES {
                    known.clear();
                }
                known
                    .entry(selector.to_vec())
                    .or_insert_with(|| self.load_own_catalogue().declarations(selector))
                    .clone()
            }
            AbiSource::Node => self.cached(&self.node_declarations, selector.to_vec(), || {
                self.node.declarations(selector).map(|abi| JsonAbi::clone(&abi))
            }),
        }
    }

    /// Returns the contracts that have been looked up since the last call.
    pub(super) fn take_looked_up_contracts(&self) -> BTreeSet<Callee> {
        self.used.take()
    }

    fn load_own_catalogue(&self) -> &Catalogue {
        self.own.get_or_init(|| Rc::new(own_catalogue(self.context)))
    }

    fn cached<K: Ord, V: Clone + Default>(
        &self,
        cache: &RefCell<BTreeMap<K, V>>,
        key: K,
        query: impl FnOnce() -> Result<V, CallError>,
    ) -> V {
        if let Some(value) = cache.borrow().get(&key) {
            return value.clone();
        }
        if self.queries.get() >= MAX_QUERIES || self.query_time.get() > MAX_QUERY_TIME {
            return V::default();
        }
        let started = Instant::now();
        let value = query().unwrap_or_default();
        self.queries.update(|count| count + 1);
        self.query_time.update(|time| time + started.elapsed());
        cache.borrow_mut().insert(key, value.clone());
        value
    }
}
