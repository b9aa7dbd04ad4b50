//! From commands to proposals: decided on everything proposed so far, replayed at once, sent in order.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::codec::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX};
use metadata::image::Image;
use metadata::record::Record;

use super::event::{CommandId, Effect};
use super::inquiry::must_wait;
use super::retries::stands_or_falls_together;
use super::{Asked, Driver, HELD_MAX, OnItsWay, Proposal, Waiting};
use crate::command::{Command, Reply, Survey};
use crate::decide::decide;
use crate::decision::{Decision, Unity, View};
use crate::leaders::best_log;
use crate::mutations::Allowance;
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::time::Now;

/// So many unclean elections are told beside a batch.
const TOLD_MAX: usize = 3;

impl Driver {
    /// Decides a command and proposes what comes of it.
    pub(super) fn decide(&mut self, now: Now, asked: Asked, effects: &mut Vec<Effect>) {
        self.observe(&asked);
        if self.answer_again(now, &asked, effects) {
            return;
        }
        if self.awaiting_logs.len() < HELD_MAX
            && must_wait(
                &asked.command,
                now.at.since(asked.arrived),
                &self.decided,
                &self.liveness.logs,
            )
        {
            return self.awaiting_logs.push(asked);
        }
        let provenance = Provenance {
            wall_time_ms: now.wall_time_ms,
            ..asked.provenance.clone()
        };
        let allowance = self.allowance(now, asked.requester.as_ref());
        let decided = self.decide_safely(
            &self.decided,
            now,
            asked.requester.as_ref(),
            allowance,
            &asked.command,
        );
        let result = match decided {
            Ok(result) => result,
            Err(message) => Err(self.decision_failed(&asked.command, message, effects)),
        };
        match result {
            Ok(decision) => {
                let answer = Some(asked.id);
                if let Err(refusal) = self.propose(now, &decision, &provenance, answer, effects) {
                    let refusal = match refusal {
                        Refusal::DecisionFailed(message) => {
                            self.decision_failed(&asked.command, message, effects)
                        }
                        other => other,
                    };
                    self.answer_when_certain(asked.id, Err(refusal), effects);
                } else {
                    self.associate(&asked, &decision);
                    self.charge(now, asked.requester.as_ref(), &decision);
                }
            }
            Err(refusal) => self.answer_when_certain(asked.id, Err(refusal), effects),
        }
    }

    /// Answers a request that is in the log, or on its way there, as it was answered the first time; false for any other.
    fn answer_again(&mut self, now: Now, asked: &Asked, effects: &mut Vec<Effect>) -> bool {
        let name = asked.provenance.request_id.as_str();
        if name.is_empty() || !stands_or_falls_together(&asked.command) {
            return false;
        }
        let on_its_way = self
            .pending
            .iter()
            .filter_map(|proposal| proposal.request.as_ref());
        let mut on_its_way = on_its_way
            .filter(|request| request.request_id == name)
            .map(|request| (&request.before, request.partitions_changed));
        let done = self.retries.before(name);
        let done = done.map(|(before, changed)| (before.as_ref(), changed));
        let Some((before, changed)) = done.or_else(|| on_its_way.next()) else {
            return false;
        };
        let requester = asked.requester.as_ref();
        let allowance = self.allowance(now, requester).again(changed);
        let result = match self.decide_safely(before, now, requester, allowance, &asked.command) {
            Ok(result) => result.map(|decision| decision.reply),
            Err(message) => Err(self.decision_failed(&asked.command, message, effects)),
        };
        self.answer_when_certain(asked.id, result, effects);
        true
    }

    /// Life signs count on arrival, whatever is decided about them (R1.20).
    fn observe(&mut self, asked: &Asked) {
        let Command::Heartbeat(heartbeat) = asked.command.as_ref() else {
            return;
        };
        let registration = self.decided.brokers.get(&heartbeat.broker);
        if registration.is_none_or(|broker| broker.epoch != heartbeat.epoch) {
            return;
        }
        let (broker, epoch) = (heartbeat.broker, heartbeat.epoch);
        self.liveness
            .observe(broker, epoch, heartbeat.applied_end, asked.arrived);
        self.liveness.note_news(heartbeat);
        self.liveness.logs.note(broker, epoch, &heartbeat.logs);
        if let Some(stream) = asked.stream {
            self.liveness.heard_on(stream, broker, epoch, asked.arrived);
        }
    }

    /// A stream on which a broker registered is that broker's from then on.
    fn associate(&mut self, asked: &Asked, decision: &Decision) {
        let Command::RegisterBroker(command) = asked.command.as_ref() else {
            return;
        };
        if let (Some(stream), Reply::Registered { epoch }) = (asked.stream, &decision.reply) {
            self.liveness
                .heard_on(stream, command.broker, *epoch, asked.arrived);
        }
    }

    /// What whoever asks may still change.
    fn allowance(&self, now: Now, requester: Option<&Requester>) -> Allowance {
        let quotas = &self.decided.security.quotas;
        let window = self.settings.mutation_window;
        self.debts.allowance(quotas, requester, window, now.at)
    }

    fn charge(&mut self, now: Now, requester: Option<&Requester>, decision: &Decision) {
        let quotas = &self.decided.security.quotas;
        if let Some(requester) = requester {
            self.debts
                .charge(quotas, requester, decision.partitions_changed, now.at);
        }
    }

    /// A decision that panics has changed nothing, since deciding only reads: it is refused, and nothing else is
    /// harmed.
    pub(super) fn decide_safely(
        &self,
        image: &Image,
        now: Now,
        requester: Option<&Requester>,
        allowance: Allowance,
        command: &Command,
    ) -> Result<Result<Decision, Refusal>, String> {
        let view = View {
            image,
            settings: &self.settings,
            now: now.at,
            requester,
            allowance,
        };
        caught(|| decide(&view, &self.liveness, command))
    }

    pub(super) fn decision_failed(
        &self,
        command: &Command,
        message: String,
        effects: &mut Vec<Effect>,
    ) -> Refusal {
        effects.push(Effect::DecisionFailed {
            command: Box::new(command.clone()),
            message: message.clone(),
        });
        Refusal::DecisionFailed(message)
    }

    /// An answer that wrote nothing may have read what is not committed yet: it waits for that (R0.2).
    fn answer_when_certain(
        &mut self,
        id: CommandId,
        result: Result<Reply, Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        if self.pending.is_empty() {
            effects.push(self.reply(id, result));
        } else {
            let until = self.decided.next_offset;
            self.waiting.push_back(Waiting { until, id, result });
        }
    }

    /// Proposes a decision: nothing is kept of it when it cannot be.
    pub(super) fn propose(
        &mut self,
        now: Now,
        decision: &Decision,
        provenance: &Provenance,
        answer: Option<CommandId>,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let Some(term) = self.role.active_in() else {
            return Err(Refusal::NotActive);
        };
        let mut unclean = best_log::unclean_among(&self.decided, &self.liveness.logs, &decision.records);
        let template = MetadataBatch {
            decided_in_term: term,
            base_offset: self.decided.next_offset,
            provenance: with_reasons(provenance, decision, &unclean),
            records: Vec::new(),
        };
        let mut after = self.decided.clone();
        let batches = batches(&template, decision, &mut after)?;
        let before = std::mem::replace(&mut self.decided, after);
        let request_id = &provenance.request_id;
        let request = (!request_id.is_empty()).then(|| OnItsWay {
            request_id: request_id.clone(),
            before,
            partitions_changed: decision.partitions_changed,
        });
        self.note(now, decision);
        if batches.is_empty() {
            if let Some(id) = answer {
                self.answer_when_certain(id, Ok(decision.reply.clone()), effects);
            }
            return Ok(());
        }
        let last = batches.len() - 1;
        for (at, (batch, bytes)) in batches.into_iter().enumerate() {
            let base_offset = batch.base_offset;
            effects.push(Effect::Propose {
                term,
                base_offset,
                batch: bytes.clone(),
            });
            self.pending.push_back(Proposal {
                at: now.at,
                base_offset,
                end: batch.end_offset(),
                bytes,
                answer: answer
                    .filter(|_| at == last)
                    .map(|id| (id, decision.reply.clone())),
                request: request.clone(),
                unclean: if at == last {
                    std::mem::take(&mut unclean)
                } else {
                    Vec::new()
                },
            });
        }
        self.last_proposal = now.at;
        Ok(())
    }

    /// What a decision means for soft state.
    fn note(&mut self, now: Now, decision: &Decision) {
        if let Some((broker, epoch)) = decision.shutting_down {
            self.liveness
                .enter_shutdown(broker, epoch, self.decided.next_offset);
        }
        for record in &decision.records {
            match record {
                // A process that is fenced or replaced holds its id no longer; a live one is heard again.
                Record::BrokerRegistrationChanged(change) if change.fenced == Some(true) => {
                    self.liveness.end(change.broker);
                }
                Record::BrokerUnregistered { broker, .. } => self.liveness.end(*broker),
                Record::BrokerRegistered(it) if it.registered_at.is_none() => self.liveness.end(it.broker),
                _ => {}
            }
        }
        self.inquiries.is_stale |= decision.records.iter().any(|record| *record != Record::NoOp);
        if !decision.records.is_empty() {
            self.liveness.ensure_sessions(&self.decided, now.at);
        }
    }
}

/// Who asked, and all that is known of why.
fn with_reasons(provenance: &Provenance, decision: &Decision, unclean: &[Survey]) -> Provenance {
    let mut reasons = vec![provenance.reason.clone(), decision.reason.clone()];
    reasons.extend(unclean.iter().take(TOLD_MAX).map(ToString::to_string));
    reasons.extend((TOLD_MAX < unclean.len()).then(|| format!("and {} more", unclean.len() - TOLD_MAX)));
    reasons.retain(|reason| !reason.is_empty());
    Provenance {
        reason: reasons.join("; "),
        ..provenance.clone()
    }
}

/// What a computation gives, or the words that it panicked with.
fn caught<T>(compute: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(compute)).map_err(|panic| {
        let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
        text.or_else(|| panic.downcast_ref::<String>().cloned())
            .unwrap_or_else(|| "a panic without words".to_owned())
    })
}

/// The batches of a decision, each replayed on `after` as it is made.
fn batches(
    template: &MetadataBatch,
    decision: &Decision,
    after: &mut Image,
) -> Result<Vec<(MetadataBatch, Bytes)>, Refusal> {
    let mut made = Vec::new();
    let mut rest = decision.records.as_slice();
    while !rest.is_empty() {
        let (batch, bytes) = next_batch(template, rest, after, decision.unity)?;
        rest = &rest[batch.records.len()..];
        after.replay_all(&batch.records).map_err(|error| {
            // What does not replay here would stop every node: it must never come into the log.
            Refusal::DecisionFailed(error.to_string())
        })?;
        made.push((batch, bytes));
    }
    Ok(made)
}

/// As many of the records as fit into one batch, which must be all of them when they stand or fall together.
fn next_batch(
    template: &MetadataBatch,
    records: &[Record],
    after: &Image,
    unity: Unity,
) -> Result<(MetadataBatch, Bytes), Refusal> {
    let mut count = records.len();
    if count > BATCH_RECORDS_MAX {
        within_one_batch(records, unity)?;
        count = BATCH_RECORDS_MAX;
    }
    loop {
        let batch = MetadataBatch {
            base_offset: after.next_offset,
            records: records[..count].to_vec(),
            ..template.clone()
        };
        let bytes = batch.encode();
        if bytes.len() <= BATCH_BYTES_MAX {
            return Ok((batch, bytes));
        }
        if count == 1 {
            return Err(too_large(records));
        }
        within_one_batch(records, unity)?;
        count /= 2;
    }
}

/// What stands or falls together cannot be cut.
fn within_one_batch(records: &[Record], unity: Unity) -> Result<(), Refusal> {
    match unity {
        Unity::Atomic => Err(too_large(records)),
        Unity::Splittable => Ok(()),
    }
}

fn too_large(records: &[Record]) -> Refusal {
    Refusal::PolicyViolation(format!(
        "{} records: one request writes at most {BATCH_RECORDS_MAX}, and {BATCH_BYTES_MAX} bytes",
        records.len()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_caught_with_its_words() {
        assert_eq!(caught(|| 1), Ok(1));
        let numbers: [u8; 0] = [];
        let failed: Result<u8, String> = caught(|| *numbers.first().expect("there is a number"));
        assert_eq!(failed, Err("there is a number".to_owned()));
    }
}
