//! Derives the command that the wallet advises when a command has ended. The user may run it for the same intention.

use super::commands::{Command, CommandLine, Form};
use crate::payments::engine::{Action, Stop};
use crate::payments::error::{PaymentError, Remedy};
use crate::payments::record::PaymentKey;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Advice {
    pub(super) line: CommandLine,
    /// True if the chain is as the wallet saw it when it gave the advice.
    pub(super) is_current: bool,
}

/// Returns the command line that the hint of a finished command offers for the same debt.
pub(super) fn advised_line(command: &Command, has_committee: bool) -> Option<CommandLine> {
    let Command { journal, line, engine, .. } = command;
    let payment = match command.action {
        Action::Finish(Err(Stop::TimedOut { request })) => engine.payment(request),
        Action::Finish(Ok(())) => engine.payment(0),
        _ => None,
    };
    if let Some(key) = payment
        && !has_committee
        && journal.allows_early_retry(key)
    {
        return Some(early_retry(command, key));
    }
    let error = match command.action {
        Action::Finish(Err(Stop::EqualsUnfinished(equal))) => PaymentError::equals_unfinished(journal, equal),
        Action::Finish(Ok(())) => PaymentError::of_status(journal, payment?)?,
        _ => return None,
    };
    let form = match *error.remedy {
        Remedy::ResumeOrRepeat(id) | Remedy::ResumeOwed(id) => Form::Resume(id),
        Remedy::Resolve { id, .. } | Remedy::ResolveShared { id, .. } => Form::Resolve(id),
        _ => return None,
    };
    Some(CommandLine { form, retries_now: false, ..*line })
}

fn early_retry(command: &Command, key: PaymentKey) -> CommandLine {
    let form = match command.line.form {
        Form::SendAgain(_) | Form::Resume(_) | Form::Bump(_) => Form::Resume(command.journal.id(key)),
        form => form,
    };
    CommandLine { form, retries_now: true, ..command.line }
}
