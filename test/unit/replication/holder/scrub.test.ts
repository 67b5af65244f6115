/** The scrub reads every copy once per period, a sample after damage, and all after more. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Unvouched } from '#base/wire/cluster/node-message.ts';
import { suspectMs } from '#replication/holder/scrub.ts';
import { limits } from '#replication/machine/limits.ts';
import { pinStatus } from '../fake-engine.ts';
import { pinRecord } from '../pin-catalog.ts';
import { scrubPeriodMs, startHolder } from './test-holder.ts';

const held = Array.from({ length: 100 }, (_, i) => `pin${100 + i}`);
const pins = held.map((cid) => pinRecord(cid, ['me']));

/** A node that has found damage twice, and whose urgent pass waits for its first reads. */
function rehashing() {
  const holder = startHolder({ pins, held });
  holder.pass(1000);
  holder.post({ type: 'damage' });
  holder.pass(1000);
  holder.seen.verified.length = 0;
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

test('after one bad block the node reads a sample, and goes on vouching', () => {
  const holder = startHolder({ pins, held });
  holder.pass(1000);
  holder.seen.reports.length = 0;
  holder.post({ type: 'damage' });
  holder.pass(5000);
  expect(new Set(holder.seen.verified).size).toBe(limits.sampledCopies);
  expect(new Set(holder.seen.reports.map(({ state }) => state?.type))).toEqual(
    new Set(['vouching']),
  );
});

test('a sample reads only some blocks of a large copy', () => {
  const holder = startHolder({ pins: pins.slice(0, 1), held: held.slice(0, 1) });
  holder.copies.set('pin100', { ...pinStatus('pin100'), blocks: 1_000_000 });
  const read = new Set<number>();
  holder.handlers['store.challenge'] = ({ pick }) => `${read.add(pick).size}`;
  holder.post({ type: 'damage' });
  holder.pass(1000);
  expect([read.size, holder.seen.verified]).toEqual([limits.sampledBlocks, []]);
});

test.each([
  ['within an hour, also after a restart, doubts all copies', 60_000, 'rehashing'],
  ['after an hour is a single fault again', suspectMs + 60_000, 'vouching'],
])('a second finding %s', (_, laterMs, type) => {
  const first = startHolder({ pins, held });
  first.post({ type: 'damage' });
  first.pass(1000);
  const second = startHolder({ pins, held, scrubState: first.seen.scrubState, startMs: laterMs });
  second.pass(1000);
  second.hold('store.verify');
  second.post({ type: 'damage' });
  second.pass(1000);
  expect(second.state()?.type).toBe(type);
});

test('an urgent pass vouches for what it has read, and says when it last advanced', () => {
  const holder = rehashing();
  expect(holder.state()).toEqual({ type: 'rehashing', forMs: expect.any(Number) });
  holder.handlers['store.verify'] = ({ cid }) => {
    if (cid === 'pin150') holder.hold('store.verify');
    return { blocks: 1 };
  };
  holder.release();
  holder.pass(60_000);
  const upTo = 'pin147'; // it reads 8 copies at once
  expect(holder.state()).toMatchObject({ type: 'rehashing', rehashed: { upTo } });
  const agoMs = () => (holder.state() as Unvouched).advancedAgoMs;
  expect(agoMs()).toBeGreaterThan(50_000);
  holder.post({ type: 'rehash-advanced' });
  holder.pass(3000);
  expect(agoMs()).toBeLessThanOrEqual(3000);
});

test('a pass counts a copy that could not be read as damaged', () => {
  const holder = startHolder({ pins, held });
  holder.handlers['store.verify'] = ({ cid }) => {
    if (cid === 'pin150') throw new AgentError('internal', 'an error that nobody expected');
    return { blocks: 1 };
  };
  holder.ask('scrub', { begins: true });
  holder.pass(5000);
  expect(holder.ask('scrub', { begins: false })()).toMatchObject({ checked: 100, damaged: 1 });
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

test('after repeated damage the node stops vouching until all is re-hashed', () => {
  const holder = rehashing();
  expect(holder.seen.reports.at(-1)).toMatchObject({ state: { type: 'rehashing' }, through: null });
  holder.release();
  holder.pass(1000);
  expect([holder.seen.verified.length, holder.state()?.type]).toEqual([100, 'vouching']);
});

test('damage during an urgent pass is followed by a sample, and by no more doubt', () => {
  const holder = rehashing();
  holder.post({ type: 'damage' });
  holder.release();
  holder.pass(1000);
  expect(holder.seen.verified).toHaveLength(100 + limits.sampledCopies);
  expect(holder.state()?.type).toBe('vouching');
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
