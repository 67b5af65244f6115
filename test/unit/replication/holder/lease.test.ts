/** The steps between the states of one lease, and those that its assertions forbid. */
import { expect, test } from 'vitest';
import { InvariantError } from '#base/assert.ts';
import {
  adoptState,
  fenceBelow,
  indexOf,
  isOpen,
  kept,
  type Lease,
  nameOf,
  newLease,
  noteLastState,
  noteWhole,
  relyOn,
  restore,
  retain,
  storedTermsOf,
  touch,
} from '#replication/holder/lease.ts';

type Step = (lease: Lease) => unknown;

const home = { name: 'home', index: 5 };
const addEndsMs = 100;
const rely: Step = (lease) => relyOn(lease, home);
const fence: Step = (lease) => fenceBelow(lease, home.index + 1);
const spend: Step = (lease) => retain(lease, { type: 'spent' }, 0);
const ofOtherEpoch: Step = (lease) => restore(lease, { ...home, isOfEpoch: false }, addEndsMs);

function after(...steps: Step[]): Lease {
  const lease = newLease(9);
  for (const step of steps) step(lease);
  return lease;
}

test.each([
  [{ name: '', index: 0 }, { type: 'none' }],
  [
    { name: '', index: 1 },
    { type: 'awaited', name: null, index: 1 },
  ],
  [home, { type: 'awaited', ...home }],
])('the stored terms %o are read, and written again unchanged', (terms, reliance) => {
  const lease = after((one) => restore(one, { ...terms, isOfEpoch: true }, addEndsMs));
  expect(lease).toMatchObject({ reliance, row: 'stored', completeness: 'was-whole' });
  expect([storedTermsOf(lease), nameOf(lease)]).toEqual([terms, terms.name || null]);
  expect(lease.judgedThrough).toBe(0);
  expect([isOpen(lease, addEndsMs - 1), isOpen(lease, addEndsMs)]).toEqual([true, terms.index > 0]);
});

test.each([
  ['an awaited entry keeps its index', [rely], 'home', home],
  [
    'an awaited entry of another name leaves only the fence',
    [rely],
    'other',
    { name: null, index: 5 },
  ],
  ['a fenced entry counts no more', [rely, fence], 'other', { name: 'other', index: 3 }],
  [
    'an entry of another epoch counts no more',
    [ofOtherEpoch],
    'other',
    { name: 'other', index: 3 },
  ],
])('at a further request, %s', (_, steps, name, terms) => {
  const lease = after(...steps, (one) => relyOn(one, { name, index: 3 }));
  expect(lease.reliance).toEqual({ type: 'awaited', ...terms });
  expect(lease.row).toBe(steps.includes(ofOtherEpoch) ? 'stored' : 'missing');
});

test('a lease is open until the fence has passed its index, and while it is being stored', () => {
  const lease = after(rely, (one) => fenceBelow(one, home.index));
  expect(isOpen(lease, 0)).toBe(true);
  fence(lease);
  expect([isOpen(lease, 0), indexOf(lease)]).toEqual([false, home.index]);
  lease.storing += 1;
  expect(isOpen(lease, 0)).toBe(true);
  expect(after(fence).reliance).toEqual({ type: 'none' });
});

test('a new use voids the verdict', () => {
  const lease = after((one) => adoptState(one, home), spend);
  expect(lease).toMatchObject({
    reliance: { type: 'fenced', ...home },
    retention: { type: 'spent' },
  });
  touch(lease, 7);
  expect(lease).toMatchObject({ retention: kept, changes: 1, changedMs: 7 });
});

test('a copy is remembered as whole, and is a last state only as of the last verdict', () => {
  const asLast: Step = (lease) => noteLastState(lease, true);
  const asPassed: Step = (lease) => noteLastState(lease, false);
  expect(after(asPassed).completeness).toBe('never-whole');
  expect(after(noteWhole, asLast, noteWhole).completeness).toBe('last-state');
  expect(after(noteWhole, asLast, asPassed).completeness).toBe('was-whole');
});

test.each<[string, Step[]]>([
  ['an open lease gives up its copy', [rely, spend]],
  ['a lease of another epoch gives up its copy', [ofOtherEpoch, fence, spend]],
  ['an entry relies on a copy that is given up', [spend, rely]],
  ['a pin ends the wait for another entry', [rely, (lease) => adoptState(lease, home)]],
  ['a row is read twice', [ofOtherEpoch, ofOtherEpoch]],
  ['a copy that was never whole is a last state', [(lease) => noteLastState(lease, true)]],
  ['an upload is compared with the states of a name', [indexOf]],
])('an assertion fails if %s', (_, steps) => {
  expect(() => after(...steps)).toThrow(InvariantError);
});
