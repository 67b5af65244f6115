/**
 * Fences a leader's orders. Each order carries (epoch, term) and is refused if its term is below
 * the highest term ever executed here. A higher term raises the fence, and the order runs only once
 * that is durable.
 *
 * The fence never exceeds this node's own term. A real leader is known before it gives orders, and
 * otherwise any node that may lead could block all orders by sending one with a future term.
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
