//! Computes and memoises the moves of single members. A move is a short batch of steps, of which only the
//! last one changes the member's [`Summary`]. The first machine that reaches a summary stands for all others.

use std::collections::BTreeMap;

use synod_consensus_core::committee::MemberIndex;
use synod_sim::committee::view_based::ViewBased;

use super::honest::{Honest, Shared, Step, Summary, Violation};
use super::messages::{Kind, MessageId, MessageSet, ids, only};
use super::setting::{Map, Value};

/// The number of a state of one member.
pub(super) type LocalId = u32;

/// The states of single members, and the known moves between them.
pub(super) struct Moves<P: ViewBased> {
    pub(super) shared: Shared<P>,
    locals: Vec<Local<P>>,
    numbers: Map<(MemberIndex, Summary), LocalId>,
    batch_count: usize,
}

struct Local<P: ViewBased> {
    member: Honest<P>,
    after_batch: Map<Vec<Step>, LocalId>,
    /// The states that each group of messages leads to. The empty group stands for the spontaneous steps.
    after_group: Map<MessageSet, Vec<LocalId>>,
    /// What a buffered message changes about each batch, and about all batches of each group.
    batch_detours: Map<Vec<Step>, Detours>,
    group_detours: Map<MessageSet, Detours>,
}

/// A *detour* is a move that ends in another state because the member has buffered a message before it.
#[derive(Default)]
struct Detours {
    /// The messages that were tried as the buffered one.
    tried: MessageSet,
    /// Each state that a detour reaches, with the buffered messages that lead there.
    reached: BTreeMap<LocalId, MessageSet>,
}

impl Detours {
    /// Returns the states that can be reached by buffering one of the `incoming` messages.
    fn states(&self, incoming: MessageSet) -> impl Iterator<Item = LocalId> {
        self.reached.iter().filter(move |(_, buffered)| !(**buffered & incoming).is_zero()).map(|(to, _)| *to)
    }
}

impl<P: ViewBased> Moves<P> {
    pub(super) fn new(shared: Shared<P>) -> Self {
        Self { shared, locals: Vec::new(), numbers: Map::new(), batch_count: 0 }
    }

    /// Returns the number of a member's summary, and keeps the member if the summary is new.
    pub(super) fn intern_member(&mut self, member: Honest<P>) -> LocalId {
        *self.numbers.entry((member.me, member.summary.clone())).or_insert_with(|| {
            self.locals.push(Local {
                member,
                after_batch: Map::new(),
                after_group: Map::new(),
                batch_detours: Map::new(),
                group_detours: Map::new(),
            });
            self.locals.len() as LocalId - 1
        })
    }

    pub(super) fn member(&self, id: LocalId) -> &Honest<P> {
        &self.locals[id as usize].member
    }

    /// Returns the number of batches that the shipped machines have run.
    pub(super) fn batch_count(&self) -> usize {
        self.batch_count
    }

    /// Returns the steps that need no message, as far as the bounds allow them.
    pub(super) fn spontaneous_steps(&self, summary: &Summary) -> Vec<Step> {
        let bounds = self.shared.setting.bounds;
        let mut steps = vec![Step::Propose(Value::A), Step::Propose(Value::B), Step::Retransmit];
        if summary.view.0 < bounds.last_view {
            steps.push(Step::Timeout);
        }
        if summary.restarts.len() < bounds.restarts {
            steps.push(Step::Restart);
        }
        steps
    }

    /// Returns the states that a member can reach in one move, given the available messages.
    pub(super) fn successors(
        &mut self,
        from: LocalId,
        available: MessageSet,
    ) -> Result<Vec<LocalId>, Violation> {
        let mut successors = Vec::new();
        let groups = self.groups(from, available);
        for &group in &groups {
            if let Some(known) = self.locals[from as usize].after_group.get(&group) {
                successors.extend_from_slice(known);
                continue;
            }
            let mut reached: Vec<LocalId> = self.moves(from, group)?.into_iter().map(|(to, _)| to).collect();
            reached.sort_unstable();
            reached.dedup();
            successors.extend_from_slice(&reached);
            self.locals[from as usize].after_group.insert(group, reached);
        }
        let incoming = available & !self.member(from).summary.signed;
        for group in groups {
            match self.locals[from as usize].group_detours.get(&group) {
                Some(known) if known.tried & incoming == incoming => {
                    successors.extend(known.states(incoming));
                }
                _ => successors.extend(self.group_detours(from, group, incoming)?.states(incoming)),
            }
        }
        successors.sort_unstable();
        successors.dedup();
        Ok(successors)
    }

    /// Describes a move that [`Self::successors`] has found.
    pub(super) fn describe_move(&mut self, from: LocalId, to: LocalId, available: MessageSet) -> String {
        for group in self.groups(from, available) {
            let moves = self.moves(from, group).expect("these moves have run before");
            if let Some((_, batch)) = moves.iter().find(|(reached, _)| *reached == to) {
                return self.describe(self.member(from).me, batch);
            }
        }
        for group in self.groups(from, available) {
            for batch in self.detour_batches(from, group).expect("these moves have run before") {
                let buffered = self.locals[from as usize].batch_detours[&batch].reached.get(&to);
                if let Some(first) = buffered.and_then(|buffered| ids(*buffered & available).pop()) {
                    return self
                        .describe(self.member(from).me, &[&[Step::Receive(first)], &batch[..]].concat());
                }
            }
        }
        unreachable!("the search made this move")
    }

    pub(super) fn describe(&self, member: MemberIndex, batch: &[Step]) -> String {
        let describe = |step: &Step| match step {
            Step::Receive(id) => self.shared.messages.label(*id).to_string(),
            _ => format!("{step:?}"),
        };
        let steps: Vec<String> = batch.iter().map(describe).collect();
        format!("member {member}: {}", steps.join(", "))
    }

    /// Splits the other members' available messages by kind and view. The empty group comes first.
    fn groups(&self, from: LocalId, available: MessageSet) -> Vec<MessageSet> {
        let incoming = available & !self.member(from).summary.signed;
        let all = &self.shared.messages.groups;
        let mut groups = Vec::with_capacity(all.len() + 1);
        groups.push(MessageSet::ZERO);
        groups.extend(all.values().map(|group| *group & incoming).filter(|group| !group.is_zero()));
        groups
    }

    /// Tries the batches of one group. Short batches come first, so that a machine that is kept has buffered
    /// no needless message.
    fn moves(&mut self, from: LocalId, group: MessageSet) -> Result<Vec<(LocalId, Vec<Step>)>, Violation> {
        let mut batches = self.single_steps(from, group);
        let group = ids(group);
        let mut moves = Vec::new();
        while !batches.is_empty() {
            for batch in std::mem::take(&mut batches) {
                let to = self.execute_cached(from, &batch)?;
                if to != from {
                    moves.push((to, batch));
                    continue;
                }
                for next in group.iter().filter(|next| self.may_extend(&batch, **next)) {
                    batches.push([&batch[..], &[Step::Receive(*next)]].concat());
                }
            }
        }
        Ok(moves)
    }

    /// Returns the batches of a group that have only one step.
    fn single_steps(&self, from: LocalId, group: MessageSet) -> Vec<Vec<Step>> {
        let steps = if group.is_zero() {
            self.spontaneous_steps(&self.member(from).summary)
        } else {
            ids(group).into_iter().map(Step::Receive).collect()
        };
        steps.into_iter().map(|step| vec![step]).collect()
    }

    /// Returns the batches of a group that a buffered message may precede.
    fn detour_batches(&mut self, from: LocalId, group: MessageSet) -> Result<Vec<Vec<Step>>, Violation> {
        let mut batches = Vec::new();
        // VIEW-CHANGEs of different views count together, although each is buffered if it comes alone.
        if ids(group).iter().any(|id| self.shared.messages.label(*id).meaning.kind == Kind::ViewChange) {
            batches = self.single_steps(from, group);
        }
        for (to, batch) in self.moves(from, group)? {
            // A batch whose first step changes nothing already has its one buffered message.
            if self.execute_cached(from, &batch[1..])? != to {
                batches.push(batch);
            }
        }
        Ok(batches)
    }

    /// Tries each of the `incoming` messages before the batches of one group.
    fn group_detours(
        &mut self,
        from: LocalId,
        group: MessageSet,
        incoming: MessageSet,
    ) -> Result<&Detours, Violation> {
        let mut detours = self.locals[from as usize].group_detours.remove(&group).unwrap_or_default();
        for batch in self.detour_batches(from, group)? {
            for (to, buffered) in &self.batch_detours(from, batch, incoming)?.reached {
                *detours.reached.entry(*to).or_default() |= *buffered;
            }
        }
        detours.tried |= incoming;
        Ok(self.locals[from as usize].group_detours.entry(group).or_insert(detours))
    }

    fn batch_detours(
        &mut self,
        from: LocalId,
        batch: Vec<Step>,
        incoming: MessageSet,
    ) -> Result<&Detours, Violation> {
        let mut detours = self.locals[from as usize].batch_detours.remove(&batch).unwrap_or_default();
        let direct = self.execute_cached(from, &batch)?;
        for buffered in ids(incoming & !detours.tried) {
            let first = [Step::Receive(buffered)];
            if self.execute_cached(from, &first)? != from {
                continue;
            }
            let to = self.execute(from, &[&first, &batch[..]].concat())?;
            if to != direct {
                *detours.reached.entry(to).or_default() |= only(buffered);
            }
        }
        detours.tried |= incoming;
        Ok(self.locals[from as usize].batch_detours.entry(batch).or_insert(detours))
    }

    /// A batch holds any two messages of a group, or the same statement from three members.
    fn may_extend(&self, batch: &[Step], next: MessageId) -> bool {
        match *batch {
            [_] => true,
            [Step::Receive(first), Step::Receive(second)] => {
                let labels = [first, second, next].map(|id| self.shared.messages.label(id));
                labels
                    .windows(2)
                    .all(|pair| pair[0].meaning == pair[1].meaning && pair[0].sender < pair[1].sender)
            }
            _ => false,
        }
    }

    fn execute_cached(&mut self, from: LocalId, batch: &[Step]) -> Result<LocalId, Violation> {
        if let Some(to) = self.locals[from as usize].after_batch.get(batch) {
            return Ok(*to);
        }
        let to = self.execute(from, batch)?;
        self.locals[from as usize].after_batch.insert(batch.to_vec(), to);
        Ok(to)
    }

    fn execute(&mut self, from: LocalId, batch: &[Step]) -> Result<LocalId, Violation> {
        self.batch_count += 1;
        let mut member = self.member(from).clone();
        for step in batch {
            if let Err(Violation { rule, description }) = member.take_step(*step, &mut self.shared) {
                let description = format!("{}: {description}", self.describe(member.me, batch));
                return Err(Violation { rule, description });
            }
        }
        Ok(self.intern_member(member))
    }
}
