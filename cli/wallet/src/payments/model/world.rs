//! The state of the model, and the events that change it.

use std::collections::BTreeSet;

use synod_types::TransactionId;

use super::commands::{Command, CommandLine, Form, listing, persist};
use super::invariants::Violation;
use super::network::{ChainEvent, Delivery, Network, Source, Transaction};
use super::user::User;
use crate::payments::engine::{Action, Input, Notice};
use crate::payments::journal::Journal;
use crate::payments::unresolved::PaymentState;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct World {
    pub(super) network: Network,
    /// The stored journals of two wallets that share one key.
    pub(super) homes: [Journal; 2],
    /// An earlier state of the first wallet's journal.
    backup: Option<Journal>,
    /// The transactions that the running command could learn of from its last query.
    pub(super) visible: BTreeSet<TransactionId>,
    pub(super) user: User,
    pub(super) command: Option<Command>,
    /// The account's next nonce on the chain when the running command began.
    pub(super) nonce_at_start: u64,
    /// True if a reorganisation has happened during the running command.
    has_reorganised: bool,
    /// True if the running command has queried a lagging node, or if the chain has been reorganised during it.
    pub(super) has_seen_stale_chain: bool,
    /// The references and lists that the user has requested.
    named_forms: Vec<Form>,
    pub(super) command_count: u8,
    pub(super) fault_count: u8,
    /// True after any fault, timeout or cancellation.
    pub(super) has_had_trouble: bool,
    /// True if a fault has happened during the running command.
    pub(super) is_disturbed: bool,
    /// True once a wallet has had to rely on a pruned node.
    pub(super) has_lacked_blocks: bool,
    /// The first invariant that an event has broken.
    pub(super) violation: Option<Violation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    Begin(CommandLine),
    Observe(Source),
    Deliver(Delivery),
    Retry,
    Timeout,
    Report,
    Crash,
    Chain(ChainEvent),
    /// The user copies the first wallet's journal.
    BackUp,
    /// The first wallet loses its journal. The user restores the backup, or else only the key.
    Restore,
}

impl Event {
    pub(super) fn is_fault(self) -> bool {
        match self {
            Self::Begin(_) | Self::Retry | Self::Timeout | Self::Report => false,
            Self::Observe(source) => source != Source::Honest,
            Self::Deliver(delivery) => delivery != Delivery::Honest,
            Self::Chain(event) => !matches!(event, ChainEvent::Execute(_) | ChainEvent::Settle),
            Self::Crash | Self::BackUp | Self::Restore => true,
        }
    }
}

impl World {
    pub(super) fn new(has_committee: bool, has_rule: bool) -> Self {
        Self { network: Network::new(has_committee, has_rule), ..Self::default() }
    }

    /// Returns the possible events, except the start of a command.
    pub(super) fn events(&self) -> Vec<Event> {
        // The chain matters to a command only when it talks to a node, so other interleavings lead to no new
        // outcomes.
        let mut events: Vec<_> = match self.command.as_ref().map(|command| &command.action) {
            None => self.network.rollbacks().into_iter().map(Event::Chain).collect(),
            Some(Action::Observe(_)) => self.network.sources().into_iter().map(Event::Observe).collect(),
            Some(Action::Submit(_)) => self.network.deliveries().into_iter().map(Event::Deliver).collect(),
            Some(Action::Sleep) => return vec![Event::Retry, Event::Timeout],
            Some(Action::Finish(_)) => return vec![Event::Report, Event::Crash],
        };
        if self.command.is_some() {
            events.push(Event::Crash);
        }
        events.extend(self.network.events().into_iter().map(Event::Chain));
        events
    }

    /// Returns the commands that take the id of a listed payment.
    pub(super) fn forms_with_ids(&self, home: usize) -> Vec<Form> {
        let mut forms = Vec::new();
        for listed in listing(&self.homes[home]) {
            forms.extend([Form::Bump(listed.id), Form::Cancel(listed.id), Form::Resume(listed.id)]);
            if listed.state == PaymentState::Ambiguous {
                forms.push(Form::Resolve(listed.id));
            }
        }
        forms
    }

    /// Applies an event, and returns the input that it has given to the running command, if any.
    pub(super) fn apply(&mut self, event: Event) -> Option<Input> {
        self.fault_count += u8::from(event.is_fault());
        self.is_disturbed |= event.is_fault() && self.command.is_some();
        self.has_had_trouble |= event.is_fault() || event == Event::Timeout;
        let mut input = None;
        match event {
            Event::Begin(line) => self.begin(line),
            Event::Observe(source) => input = Some(self.observe(source)),
            Event::Deliver(delivery) => input = Some(self.deliver(delivery)),
            Event::Retry => input = Some(Input::Retry),
            Event::Timeout => input = Some(Input::Timeout),
            Event::Report => self.finish_command(),
            Event::Crash => self.command = None,
            Event::Chain(event) => self.change_chain(event),
            Event::BackUp => self.backup = Some(self.homes[0].clone()),
            Event::Restore => {
                self.homes[0] = self.backup.take().unwrap_or_default();
                self.user.restore();
            }
        }
        if let Some(input) = &input {
            self.step(input.clone());
        }
        if self.command.is_none() {
            self.is_disturbed = false;
            self.has_seen_stale_chain = false;
            self.visible.clear();
            self.nonce_at_start = 0;
            self.has_reorganised = false;
        }
        input
    }

    fn begin(&mut self, line: CommandLine) {
        self.has_had_trouble |= line.form.cancels();
        // An unfinished payment, an edit, or a plain payment of the other home is a good reason to stop.
        let mut elsewhere = self.homes[1 - line.home].slots().flat_map(|slot| &slot.payments);
        let is_edit = |earlier: &Form| earlier.name() == line.form.name() && *earlier != line.form;
        self.has_had_trouble |= !listing(&self.homes[line.home]).is_empty()
            || line.form.name().is_some() && elsewhere.any(|payment| payment.origin.is_none())
            || self.named_forms.iter().any(is_edit);
        if line.form.name().is_some() && !self.named_forms.contains(&line.form) {
            self.named_forms.push(line.form);
        }
        self.nonce_at_start = self.network.next_nonce();
        self.user.begin(line);
        let journal = self.homes[line.home].clone();
        self.command = Some(Command::start(line, journal, &self.network, self.command_count));
        self.command_count += 1;
    }

    fn observe(&mut self, source: Source) -> Input {
        let Some(Command { action: Action::Observe(query), .. }) = &self.command else {
            unreachable!("no command has a query")
        };
        self.has_seen_stale_chain |=
            matches!(source, Source::Lagging(_) | Source::CutOff(_) | Source::Boasting(_));
        self.has_lacked_blocks |= source == Source::Pruned;
        let mut visible = self.network.visible_from(source);
        // A list does not look again at the nonces that it has seen used.
        if self.has_reorganised {
            visible.retain(|id| self.visible.contains(id));
        }
        // Under the rule, the wallet goes on without the transactions that a node has pruned.
        if self.network.has_rule && self.has_lacked_blocks {
            visible.clear();
        }
        self.visible = visible;
        let observations = self.network.observe(query, source);
        Input::Observed { observations, is_complete: source != Source::PrunedAndSlow }
    }

    fn deliver(&mut self, delivery: Delivery) -> Input {
        let Some(Command { action: Action::Submit(batch), .. }) = &self.command else {
            unreachable!("no command submits")
        };
        let before = self.network.mempool();
        let responses =
            batch.iter().map(|raw| self.network.deliver(Transaction::decode(raw), delivery)).collect();
        self.violation = self.violation.or(self.check_submission(&before)).or(self.check_submitted_names());
        Input::Submitted(responses)
    }

    fn step(&mut self, input: Input) {
        let command = self.command.as_mut().expect("a command is running");
        let first_notice = command.notices.len();
        command.step(input);
        self.user.observe_command(command, first_notice, &self.network, &self.visible);
        let disk = &mut self.homes[command.line.home];
        if command.line.form != Form::Look {
            persist(&mut command.journal, disk);
        } else {
            // A reading command stores only which successes it has retracted.
            disk.mark_reported_as_dropped(command.notices.iter().filter_map(Notice::retracted));
            disk.take_changes();
        }
    }

    fn finish_command(&mut self) {
        let mut command = self.command.take().expect("a command is running");
        let CommandLine { home, form, .. } = command.line;
        let successes = command.print_results();
        self.violation = self.violation.or(self.check_results(&command, &successes));
        if command.printed_receipt().is_some() {
            self.user.believe_earlier_successes(&command);
        }
        for (request, key) in successes {
            if !self.user.record_reported_success(&command, request, key) {
                self.violation.get_or_insert(Violation::ForeignReceipt);
            }
        }
        match form {
            _ if command.action != Action::Finish(Ok(())) => return,
            Form::Look => return,
            Form::Resolve(id) => self.user.resolve(home, &mut command.journal, id),
            _ => self.user.believe_cancellations(&command),
        }
        persist(&mut command.journal, &mut self.homes[home]);
    }

    fn change_chain(&mut self, event: ChainEvent) {
        match event {
            ChainEvent::BumpOutside(original) => {
                let signing = self.user.signings[&original.id()].clone();
                self.user.signings.insert(original.bumped().id(), signing);
            }
            ChainEvent::Reorganise => {
                self.has_reorganised = self.command.is_some();
                self.has_seen_stale_chain |= self.has_reorganised;
            }
            ChainEvent::RollBack { .. } => {
                self.user.cancelled.clear();
                // No wallet can know that a settled failure will succeed. Only the ledger's rule covers that.
                for id in self.network.failures() {
                    self.user
                        .signings
                        .entry(id)
                        .and_modify(|signing| signing.is_blind |= signing.version.is_some());
                }
            }
            _ => {}
        }
        self.network.apply(event);
    }
}
