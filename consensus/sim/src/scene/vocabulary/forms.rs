//! Lists the messages and journal records of each protocol, as `crate::words` and the teaching stages print them.
//!
//! A word in angle brackets stands for a value, and `|` separates alternative words. A list appears with one item, whose values end with `*`.
//! Background messages are omitted. A test compares these forms with the events of random games.

/// The words in which a protocol's behaviour is recorded.
#[derive(Debug)]
pub(in crate::scene) struct ProtocolForms {
    pub(in crate::scene) messages: &'static [&'static str],
    pub(in crate::scene) records: &'static [&'static str],
    /// The word for one decision.
    pub(in crate::scene) decision: &'static str,
}

pub(in crate::scene) const PAXOS: ProtocolForms = ProtocolForms {
    messages: &[
        "PREPARE(ballot <ballot>)",
        "PROMISE(ballot <ballot>, accepted <value>* for slot <slot>* in <ballot>*)",
        "PROMISE(ballot <ballot>, accepted nothing)",
        "REFUSED(ballot <ballot>, promised <ballot>)",
        "ACCEPT(ballot <ballot>, slot <slot>, <value>)",
        "ACCEPTED(ballot <ballot>, slot <slot>, <value>)",
        "COMMIT(ballot <ballot>, slot <slot>)",
        "CHOSEN(slot <slot>, <value>)",
    ],
    records: &["promised = ballot <ballot>", "slot <slot> = accepted <value> in ballot <ballot>"],
    decision: "<value>",
};

pub(in crate::scene) const FAST_PAXOS: ProtocolForms = ProtocolForms {
    messages: &[
        "PREPARE(ballot <ballot>)",
        "PROMISE(ballot <ballot>, accepted <value>* for slot <slot>* in fast|classic* round <ballot>*)",
        "PROMISE(ballot <ballot>, accepted nothing)",
        "REFUSED(ballot <ballot>, promised <ballot>)",
        "ANY(ballot <ballot>, from slot <slot> on)",
        "PROPOSE(slot <slot>, <value>)",
        "ACCEPT(fast|classic round <ballot>, slot <slot>, <value>)",
        "VOTED(fast|classic round <ballot>, slot <slot>, <value>)",
        "CHOSEN(slot <slot>, <value>)",
    ],
    records: &[
        "promised = ballot <ballot>",
        "slot <slot> = voted for <value> in fast|classic round <ballot>",
    ],
    decision: "<value>",
};

pub(in crate::scene) const EPAXOS: ProtocolForms = ProtocolForms {
    messages: &[
        "PRE-ACCEPT(instance <instance>, <value>, depends on <instance>|nothing*)",
        "PRE-ACCEPTED(instance <instance>, depends on <instance>|nothing*)",
        "ACCEPT(instance <instance>, <value>, depends on <instance>|nothing*)",
        "ACCEPTED(instance <instance>, ballot <number>)",
        "COMMIT(instance <instance>, <value>, depends on <instance>|nothing*)",
        "RECOVER(instance <instance>, ballot <ballot>)",
        "REPORT(instance <instance>, pre-accepted|accepted|committed <value>, depends on <instance>|nothing*)",
        "REPORT(instance <instance>, unknown)",
        "REFUSED(instance <instance>, promised <ballot>)",
    ],
    records: &[
        "instance <instance> = pre-accepted|accepted|committed <value>, depends on <instance>|nothing*",
        "agreed cut = <value>, then <value>*",
    ],
    decision: "<value>",
};

pub(in crate::scene) const ZAB: ProtocolForms = ProtocolForms {
    messages: &[
        "CEPOCH(promised epoch <number>)",
        "NEWEPOCH(epoch <number>)",
        "ACK-E(epoch <number>, last zxid <zxid>)",
        "NEWLEADER(epoch <number>, DIFF, add <value>|nothing* as zxid <zxid>*)",
        "NEWLEADER(epoch <number>, TRUNC after zxid <zxid>, add <value>|nothing* as zxid <zxid>*)",
        "NEWLEADER(epoch <number>, SNAP up to zxid <zxid>, add <value>|nothing* as zxid <zxid>*)",
        "ACK-LD(epoch <number>, up to slot <slot>)",
        "COMMIT-LD(epoch <number>, up to slot <slot>)",
        "PROPOSE(<value> as zxid <zxid>)",
        "ACK(epoch <number>, up to slot <slot>)",
        "COMMIT(epoch <number>, up to slot <slot>)",
        "REFUSED(epoch <number>, promised <number>)",
    ],
    records: &[
        "promised = epoch <number> of member <member>",
        "current epoch = <number>",
        "slot <slot> = <value> as zxid <zxid>",
        "slot <slot> = cut off, with all that follows",
    ],
    decision: "<value>",
};

pub(in crate::scene) const PBFT: ProtocolForms = ProtocolForms {
    messages: &[
        "PRE-PREPARE(view <number>, slot <slot>, <value>)",
        "PREPARE(view <number>, slot <slot>, <value>)",
        "COMMIT(view <number>, slot <slot>, <value>)",
        "COMPLAINT(view <number>)",
        "VIEW-CHANGE(view <number>, prepared <value>* for slot <slot>*)",
        "VIEW-CHANGE(view <number>, prepared nothing)",
        "NEW-VIEW(view <number>, proposes <value>* for slot <slot>*)",
        "NEW-VIEW(view <number>, proposes nothing)",
        "DECIDED(view <number>, slot <slot>, <value>, signed by <member>*)",
    ],
    records: &[
        "accepted|prepared for slot <slot> = <value> in view <number>",
        "view = <number>, not yet begun",
    ],
    decision: "<value>",
};

pub(in crate::scene) const BPCON: ProtocolForms = ProtocolForms {
    messages: &[
        "PRE-PREPARE(ballot <number>, slot <slot>, <value>)",
        "ECHO(ballot <number>, slot <slot>, <value>)",
        "PREPARE(ballot <number>, slot <slot>, <value>, echoed by <member>*)",
        "ACCEPTED(ballot <number>, slot <slot>, <value>)",
        "COMMITTED(ballot <number>, slot <slot>, <value>, signed by <member>*)",
        "COMPLAINT(ballot <number>)",
        "PROMISE(ballot <number>, accepted <value>* for slot <slot>*)",
        "PROMISE(ballot <number>, accepted nothing)",
        "NEW-BALLOT(ballot <number>, proposes <value>* for slot <slot>*)",
        "NEW-BALLOT(ballot <number>, proposes nothing)",
    ],
    records: &[
        "echoed|accepted for slot <slot> = <value> in ballot <number>",
        "ballot = <number>, not yet begun",
    ],
    decision: "<value>",
};

pub(in crate::scene) const PROOF_OF_WORK: ProtocolForms = ProtocolForms {
    messages: &[
        "NEW-BLOCK(<block> on <block>)",
        "NEW-HEADER(<block>)",
        "ASK-HEADERS(has <block>*)",
        "HEADERS(<block>|nothing*)",
        "ASK-BLOCK(<block>)",
        "BLOCK(<block> on <block>)",
        "NO-BLOCK(<block>)",
    ],
    records: &["block <block> = invalid"],
    decision: "<block>",
};

pub(in crate::scene) const SHARED_MEMORY: ProtocolForms =
    ProtocolForms { messages: &[], records: &[], decision: "<value>" };

pub(in crate::scene) const ORAL_GENERALS: ProtocolForms = ProtocolForms {
    messages: &["ORDER(<member>* said attack|retreat)"],
    records: &[],
    decision: "attack|retreat",
};

pub(in crate::scene) const SIGNED_GENERALS: ProtocolForms = ProtocolForms {
    messages: &["ORDER(attack|retreat, signed by <member>*)"],
    records: &[],
    decision: "attack|retreat",
};

pub(in crate::scene) const SYNCHRONOUS: ProtocolForms = ProtocolForms {
    messages: &[
        "INPUT(A|B)",
        "STATUS(A|B of iteration <number>)",
        "PROPOSE(A|B, certificate for A|B of iteration <number>)",
        "VOTE(A|B)",
        "NOTIFY(A|B)",
        "DECIDED(A|B)",
    ],
    records: &[],
    decision: "A|B",
};
