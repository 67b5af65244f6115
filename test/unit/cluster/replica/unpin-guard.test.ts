/** How many pins may go within an hour, which removals count, and that no bytes upset the leader. */
import { expect, test } from 'vitest';
import { type Command, encodeEnvelope } from '#base/wire/cluster/command.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import { pinPut } from '#cluster/catalog/pins/pin-request.ts';
import { createUnpinGuard } from '#cluster/replica/unpin-guard.ts';

const hourMs = 3_600_000;
const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';
const envelope = { v: 1 as const, session: 'a'.repeat(32), seq: 1, atMs: 1, idempotency: null };
const bytesOf = (command: Command) => encodeEnvelope({ ...envelope, command });
const removal = (more: { ofPins?: number; automatic?: boolean }) =>
  bytesOf({ type: 'pin.rm', cid, expectedVersion: null, ...more });

function setUp() {
  const guard = createUnpinGuard();
  const ask = (data: Uint8Array, monoMs = 0) => guard(data, { monoMs, skippedMs: 0 });
  /** How many of `tries` go, while each asker sees one pin less. */
  const remove = (tries: number, pins: number, monoMs = 0): number => {
    let gone = 0;
    for (let i = 0; i < tries; i++)
      if (ask(removal({ ofPins: pins - gone }), monoMs) === null) gone += 1;
    return gone;
  };
  return { ask, remove };
}

test.each([
  ['few pins', 15, 15],
  ['100 always', 150, 100],
  ['a quarter of many', 1000, 250],
])('%s: of %i pins %i go', (_, pins, gone) => {
  expect(setUp().remove(pins, pins)).toBe(gone);
});

test('the refusal says how many are gone, of how many, and how to go on', () => {
  const { ask, remove } = setUp();
  remove(100, 150);
  const refused = ask(removal({ ofPins: 50 }));
  expect(refused?.code).toBe('needs-confirmation');
  expect(refused?.detail).toMatch(/^100 of 150 pins .* --confirm-many, or \?confirmMany=true$/);
});

test('an hour after the first removal a new count begins, of the pins that are left', () => {
  const { remove } = setUp();
  expect(remove(4000, 4000, 5)).toBe(1000);
  expect(remove(3000, 3000, hourMs + 4)).toBe(0);
  expect(remove(3000, 3000, hourMs + 5)).toBe(750);
});

test('pins that were added meanwhile count as there', () => {
  const { remove } = setUp();
  expect(remove(1, 1)).toBe(1);
  expect(remove(1000, 1000)).toBe(249);
});

test('what is confirmed, automatic or no removal is neither counted nor refused', () => {
  const { ask, remove } = setUp();
  const others = [removal({}), removal({ automatic: true })];
  for (let i = 0; i < 100; i++) for (const data of others) expect(ask(data)).toBeNull();
  expect(remove(150, 150)).toBe(100);
  for (const data of others) expect(ask(data)).toBeNull();
  const value = { type: 'pin.rm', ofPins: 40 };
  const put = { type: 'index.put', index: 'embeddings', key: 'k', expectedVersion: null } as const;
  expect(ask(bytesOf({ ...put, value }))).toBeNull();
});

test('a pin that is made to end soon counts like a removed one, with all its labels', () => {
  const { ask, remove } = setUp();
  const long = '\u{20ac}';
  const texts = Array.from({ length: 64 }, (_, i) => [`${i}`.padEnd(63, long), long.repeat(255)]);
  const labels = Object.fromEntries(texts) as Record<string, string>;
  const wish = { name: long.repeat(512), labels, expiresAtMs: 5 };
  const ending = (ofPins?: number) => bytesOf(pinPut(cid, wish, ofPins ? { ofPins } : {}));
  for (let i = 0; i < 100; i++) expect(ask(ending(100))).toBeNull();
  expect(remove(1, 100)).toBe(0);
  expect(ask(ending(100))?.code).toBe('needs-confirmation');
  expect(ask(ending())).toBeNull();
});

test('a removal with the longest key is counted, too', () => {
  const { ask, remove } = setUp();
  remove(100, 100);
  const idempotency = { key: '\u{20ac}'.repeat(255), requestHash: 'h'.repeat(64) };
  const command = { type: 'pin.rm', cid, expectedVersion: null, ofPins: 20 } as const;
  expect(ask(encodeEnvelope({ ...envelope, idempotency, command }))).not.toBeNull();
});

test.each([
  ['no CBOR', Buffer.from('\xffpin.rm', 'latin1')],
  ['an unknown command', encodeCbor({ ...envelope, command: { type: 'x', was: 'pin.rm' } })],
  ['a wrong field', encodeCbor({ ...envelope, command: { type: 'pin.rm', cid: 5 } })],
])('%s is left to whoever applies it', (_, data) => {
  expect(setUp().ask(data)).toBeNull();
});

test('each removal of a batch counts, and a batch that does not fit is refused whole', () => {
  const { ask, remove } = setUp();
  const one = { type: 'pin.rm', cid, expectedVersion: null, ofPins: 4000 } as const;
  const batch = (count: number) => bytesOf({ type: 'batch', commands: Array(count).fill(one) });
  expect(ask(batch(900))).toBeNull();
  expect(ask(batch(101))?.detail).toMatch(/^the batch removes 101 of 4000 pins, but only 100 more/);
  expect(remove(200, 4000)).toBe(100);
});
