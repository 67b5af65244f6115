/** The rules for making, changing and removing a pin. */
import { describe, expect, test } from 'vitest';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import type { Holds } from '#cluster/catalog/pins/holds.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type Change, planChange, type WantedPin, wantedPinOf } from '#files/pins/rules.ts';
import { pin } from '../../replication/plan/cluster.ts';

const hourMs = 3_600_000;
const nowMs = Date.parse('2030-01-01T00:00:00Z');

describe('the fields of a request', () => {
  const check = (fields: PinFields) => wantedPinOf(fields, 'query', () => nowMs);

  test.each<[PinFields, Partial<WantedPin>]>([
    [{}, { expiresAtMs: undefined }],
    [{ expiresAt: null }, { expiresAtMs: null }],
    [{ expiresInMs: hourMs - 1 }, { expiresAtMs: nowMs + hourMs - 1, endsSoon: true }],
    [{ expiresInMs: hourMs }, { endsSoon: false }],
    [{ expiresAt: '2030-01-01T00:59:00Z' }, { endsSoon: true }],
    [{ expiresAt: '2030-01-01T03:00:00+01:00' }, { expiresAtMs: nowMs + 2 * hourMs }],
  ])('%j gives %j', (fields, wanted) => {
    expect(check(fields)).toMatchObject(wanted);
  });

  test.each<[PinFields, string]>([
    [{ min: 3, max: 2 }, 'query.min: got 3. It takes at most max, here 2'],
    [{ max: 101 }, 'query.max'],
    [{ name: '$bw/pack/x' }, 'reserved for the agents'],
    [{ expiresAt: '2030-01-01T00:00:00Z' }, 'It takes a time to come'],
    [{ expiresAt: null, expiresInMs: 1 }, 'give one'],
  ])('%j is refused', (fields, text) => {
    expect(() => check(fields)).toThrow(text);
  });
});

describe('a change', () => {
  const facts = { members: [], usual: { min: 2, max: 3 }, wallMs: nowMs };
  const put = (wanted: WantedPin, expectedVersion?: number): Change => {
    return { action: 'pin', cid: 'x', spelling: 'x', wanted, expectedVersion };
  };
  const unpin = (expectedVersion?: number): Change => {
    return { action: 'unpin', cid: 'x', expectedVersion };
  };
  const held = (old: Partial<PinRecord> | null, names: string[] = []): Holds => ({
    cid: 'x',
    pin: old && pin('x', [], { version: 7, ...old }),
    names,
    shares: 0,
    count: names.length,
    pinVersion: 0,
    rowVersion: 0,
  });
  const soon = { expiresAtMs: nowMs + 1000, endsSoon: true };
  const plan = (change: Change, holds: Holds, pinCount: number | null = 500) =>
    planChange(change, holds, { ...facts, pinCount });

  test.each<[string, Change, Holds, object]>([
    ['a new pin gets the usual copies', put({}), held(null), { min: 2, max: 3 }],
    ['a plain change expects no version', put({ name: 'a' }), held({}), { expectedVersion: null }],
    [
      'new labels keep the spelling',
      put({ labels: { a: 'b' } }),
      held({ labels: { $cid: 'Qm' } }),
      { labels: { a: 'b', $cid: 'Qm' } },
    ],
    ['a removal expects the version that was read', unpin(), held({}), { expectedVersion: 7 }],
    ['an expiry does too', put(soon), held(null), { expectedVersion: 0 }],
    ['a wrong version is left to the catalog', unpin(3), held({}, ['n']), { expectedVersion: 3 }],
    [
      "a name's pin is handed over",
      unpin(),
      held({}, ['n']),
      { type: 'index.put', value: { pinVersion: 7 } },
    ],
    [
      "a temporary pin leaves a name's pin as it is",
      put({ ...soon, keepsExisting: true }),
      held({}, ['n']),
      { keeps: expect.arrayContaining(['expiresAtMs', 'name']) },
    ],
  ])('%s', (_, change, holds, command) => {
    expect(plan(change, holds)).toMatchObject(command);
  });

  test('a missing pin is not removed', () => {
    expect(() => plan(unpin(), held(null))).toThrow('no pin x');
  });

  test("a name's pin gets no expiry", () => {
    expect(() => plan(put(soon), held({}, ['a', 'b']))).toThrow('version of @a and 1 more');
  });

  test.each<[string, Change, Holds, boolean]>([
    ['a removal', unpin(), held({}), true],
    ['the removal of an expired pin', unpin(), held({ expiresAtMs: nowMs }), false],
    ['an expiry within the hour', put(soon), held({}), true],
    ['one that extends the pin', put(soon), held({ expiresAtMs: nowMs + 1 }), false],
    ['one of a new pin', put(soon), held(null), false],
    ['a later expiry', put({ expiresAtMs: nowMs + hourMs }), held({}), false],
  ])('the guard against many removals, and %s', (_, change, holds, isCounted) => {
    expect('ofPins' in plan(change, holds)).toBe(isCounted);
    expect(plan(change, holds, null)).not.toHaveProperty('ofPins');
  });
});
