/** The scrub reads every copy once per period, and everything at once after damage. */
import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/error.ts';
import { pinRecord } from '../pin-catalog.ts';
import { scrubPeriodMs, startHolder } from './test-holder.ts';

const held = Array.from({ length: 100 }, (_, i) => `pin${100 + i}`);
const pins = held.map((cid) => pinRecord(cid, ['me']));

/** A node that has found damage, and whose urgent pass waits for its first reads. */
function rehashing() {
  const holder = startHolder({ pins, held });
  holder.pass(1000);
  holder.hold('store.verify');
  holder.post({ type: 'damage' });
  holder.pass(1000);
  return holder;
}

test('it spreads one pass over the period, and goes on after a restart', () => {
  const first = startHolder({ pins, held });
  first.pass(scrubPeriodMs / 2 + 1);
  expect(first.machine.scrub()).toMatchObject({ checked: 50, total: 100, finishedAtMs: null });
  const { scrubState } = first.seen;
  const second = startHolder({ pins, held, scrubState, startMs: first.clock.monoMs });
  second.pass(scrubPeriodMs / 2 + 5000);
  expect(second.machine.scrub().finishedAtMs).not.toBeNull();
  expect(new Set([...first.seen.verified, ...second.seen.verified]).size).toBe(100);
  expect(second.seen.verified.length).toBeLessThan(60);
});

test('a copy that is known to be damaged starts no further pass', () => {
  const holder = rehashing();
  const verify = holder.handlers['store.verify'];
  holder.handlers['store.verify'] = (args) => {
    if (args.cid === 'pin150') throw new AgentError('damaged', 'it waits for its repair');
    return verify(args);
  };
  holder.release();
  holder.pass(1000);
  expect([holder.seen.verified.length, holder.state()?.type]).toEqual([99, 'vouching']);
});

test('after damage that a read finds, the node vouches for nothing until all is re-hashed', () => {
  const holder = rehashing();
  expect(holder.seen.reports.at(-1)).toMatchObject({ state: { type: 'rehashing' }, through: null });
  holder.release();
  holder.pass(1000);
  expect([holder.seen.verified.length, holder.state()?.type]).toEqual([100, 'vouching']);
});

test('damage during an urgent pass is followed by another whole pass', () => {
  const holder = rehashing();
  holder.post({ type: 'damage' });
  holder.release();
  holder.pass(1000);
  expect(holder.seen.verified).toHaveLength(200);
});

test('an urgent pass survives a restart', () => {
  const next = startHolder({ pins, held, scrubState: rehashing().seen.scrubState });
  next.hold('store.verify');
  next.pass(3000);
  expect(next.state()?.type).toBe('rehashing');
});

test('an urgent pass skips no copy while the store is down', () => {
  const holder = rehashing();
  holder.post({ type: 'store-link', isUp: false });
  for (const cid of held) holder.set(cid, 'unavailable');
  holder.release();
  holder.pass(60_000);
  holder.seen.verified.length = 0;
  for (const cid of held) holder.set(cid, 'pinned');
  holder.post({ type: 'store-link', isUp: true });
  holder.pass(6000);
  expect(new Set(holder.seen.verified).size).toBe(100);
});
