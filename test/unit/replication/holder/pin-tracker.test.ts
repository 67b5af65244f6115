/** The holder fetches what is allocated to it, lists its exceptions, and vouches for the rest. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startHolder } from './test-holder.ts';

const names = (count: number) => Array.from({ length: count }, (_, i) => `c${1000 + i}`);
const allocated = (cids: string[]) => cids.map((cid) => pinRecord(cid, ['me']));

test('what the catalog allocates here is fetched', () => {
  const holder = startHolder({ pins: [pinRecord('a', ['me', 'b']), pinRecord('b', ['b'])] });
  holder.pass(1000);
  expect([...holder.copies.keys()]).toEqual(['a']);
});

test('a pin that the store refuses is listed as failed, and keeps no other from being held', () => {
  const holder = startHolder({ pins: allocated(['bad', 'good']) });
  const pin = holder.handlers['store.pin'];
  holder.handlers['store.pin'] = ({ cids }) => {
    pin({ cids: cids.filter((cid) => cid !== 'bad') });
    return [{ cid: 'bad', error: 'not a CID' }];
  };
  holder.pass(1000);
  expect(Object.fromEntries(holder.leader.listed)).toEqual({ bad: 'failed', good: 'queued' });
});

test('the exceptions are the incomplete and the unallocated copies', () => {
  const pins = [...allocated(['whole', 'wanted']), pinRecord('stray', ['b'])];
  const holder = startHolder({ pins, held: ['whole', 'stray', 'no-pin'] });
  holder.pass(1000);
  expect(Object.fromEntries(holder.leader.listed)).toEqual({ wanted: 'queued', stray: 'pinned' });
  expect(holder.state()).toMatchObject({ type: 'vouching', through: 9 });
  holder.set('wanted', 'pinned');
  holder.pass(1000);
  expect([...holder.leader.listed.keys()]).toEqual(['stray']);
});

test('a node vouches for nothing until it has compared all its allocations', () => {
  const holder = startHolder({ pins: allocated(names(50)), held: names(50), limits: { page: 2 } });
  holder.hold('store.pins');
  holder.pass(5000);
  expect(holder.state()).toMatchObject({ type: 'starting', forMs: 4000 });
  expect(holder.seen.reports.at(-1)?.through).toBeNull();
  holder.release();
  holder.pass(1000);
  expect(holder.state()?.type).toBe('vouching');
});

test('with too many exceptions a node says so, and vouches again once they fit', () => {
  const holder = startHolder({ pins: allocated(names(10)), limits: { exceptions: 4 } });
  holder.pass(3000);
  expect(holder.state()?.type).toBe('overflow');
  expect([holder.leader.listed.size, holder.copies.size]).toEqual([4, 10]);
  for (const cid of names(9)) holder.set(cid, 'pinned');
  holder.pass(3000);
  expect(holder.state()?.type).toBe('vouching');
  expect([...holder.leader.listed.keys()]).toEqual(['c1009']);
});

test('a changed pin is checked in the next round, without a scan of the others', () => {
  const holder = startHolder({ pins: allocated(names(3000)), held: names(3000) });
  holder.pass(1000);
  holder.hold('store.pins');
  holder.catalog.put(pinRecord('new', []));
  holder.catalog.allocate('new', { peers: ['me'] });
  holder.applied();
  expect(holder.leader.listed.get('new')).toBe('queued');
  expect(holder.state()).toMatchObject({ through: 11 });
});

test('the slow scan finds a copy that has vanished from the table', () => {
  const holder = startHolder({ pins: allocated(names(30)), held: names(30), limits: { page: 5 } });
  holder.pass(1000);
  holder.copies.delete('c1029');
  holder.pass(60_000);
  expect([...holder.leader.listed]).toEqual([['c1029', 'queued']]);
});

test('a store that was emptied is compared again before the node vouches', () => {
  const holder = startHolder({ pins: allocated(names(3)), held: names(3) });
  holder.pass(1000);
  holder.copies.clear();
  holder.post({ type: 'store-restarted' });
  holder.pass(1000);
  expect(holder.leader.listed.size).toBe(3);
});

test('after its store has restarted, the node vouches only once it has compared every page', () => {
  const holder = startHolder({ pins: allocated(names(30)), held: names(30), limits: { page: 5 } });
  holder.pass(1000);
  expect(holder.state()?.type).toBe('vouching');
  for (const cid of names(30).slice(-3)) holder.copies.delete(cid);
  holder.hold('store.pins');
  holder.post({ type: 'store-restarted' });
  holder.pass(1000);
  expect(holder.state()?.type).toBe('starting');
  holder.release();
  holder.pass(1000);
  expect([holder.state()?.type, holder.leader.listed.size]).toEqual(['vouching', 3]);
});

test.each(['link', 'error', 'hang'])('a store that is down (%s) is reported as such', (how) => {
  const holder = startHolder({ pins: allocated(['a']), held: ['a'] });
  const usage = holder.handlers['store.usage'];
  holder.pass(1000);
  if (how === 'link') holder.post({ type: 'store-link', isUp: false });
  if (how === 'hang') holder.hold('store.usage');
  if (how === 'error')
    holder.handlers['store.usage'] = () => {
      throw new AgentError('unavailable', 'content is not running');
    };
  holder.pass(20_000);
  expect(holder.state()?.type).toBe('store-down');
  holder.post({ type: 'store-link', isUp: true });
  holder.handlers['store.usage'] = usage;
  holder.release();
  holder.pass(3000);
  expect(holder.state()?.type).toBe('vouching');
});
