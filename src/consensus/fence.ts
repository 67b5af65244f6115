/**
 * Orders of a leader. Each carries (epoch, term); what is below the highest term that was ever
 * executed here is refused. A higher one raises the fence, and is executed only after that is
 * durable. The fence never passes this node's own term: a leader is heard of before it gives
 * orders, and one order of a term to come, made up by anybody who may lead, would have all others
 * refused.
 */

import { saveHardState } from './advance-vote.ts';
import type { Event } from './api.ts';
import type { RaftState } from './state.ts';

export function onOrder(core: RaftState, event: Extract<Event, { type: 'order' }>): void {
  const { ref, epoch, term } = event;
  const { fence } = core.hard;
  const unheard = term > core.hard.term;
  if (epoch !== core.options.epoch || term < fence || unheard || core.broken === 'store-failed') {
    core.out.orders.push({ ref, execute: false, fence });
    return;
  }
  if (term > fence) saveHardState(core, { fence: term });
  core.out.answerOrderAfter(core.out.hardStateJob, { ref, execute: true, fence: term });
}
