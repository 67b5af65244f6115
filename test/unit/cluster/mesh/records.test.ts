import { generateKeyPair } from '@libp2p/crypto/keys';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { encode } from 'cborg';
import { describe, expect, test } from 'vitest';
import { decodeSignedRecord, encodeGossip } from '#base/wire/cluster/gossip.ts';
import { recordAgeMsMax } from '#base/wire/cluster/gossip-pace.ts';
import { createRecords, type Records } from '#cluster/mesh/records.ts';

const health = (score: number): Uint8Array =>
  encodeGossip('health', { type: 'health', score, reasons: [] });

const refused = new Set<string>();

async function publisher(options: { incarnation?: number; cluster?: string | null } = {}) {
  const privateKey = await generateKeyPair('Ed25519');
  const self = peerIdFromPrivateKey(privateKey).toString();
  const time = { wallMs: 1_000_000_000, monoMs: 0 };
  const { incarnation = 1, cluster = null } = options;
  const make = (at: number): Records =>
    createRecords({
      self,
      privateKey,
      incarnation: () => at,
      cluster: () => cluster,
      wallMs: () => time.wallMs,
      monoMs: () => time.monoMs,
      mayGossip: async (from) => !refused.has(from),
    });
  return { self, time, records: make(incarnation), restart: make };
}

test('a record of a publisher that does not count is not kept, even for later', async () => {
  const a = await publisher();
  const b = await publisher();
  const said = await a.records.say('health', health(50));
  refused.add(a.self);
  expect((await b.records.offer(said)).verdict).toBe('refused');
  expect(b.records.size).toBe(0);
  refused.delete(a.self);
  expect((await b.records.offer(said)).verdict).toBe('new');
});

test('a relayed record is taken once and only when newer', async () => {
  const a = await publisher();
  const b = await publisher();
  const old = await a.records.say('health', health(50));
  const fresh = await a.records.say('health', health(90));
  expect((await b.records.offer(fresh)).verdict).toBe('new');
  expect((await b.records.offer(fresh)).verdict).toBe('known');
  expect((await b.records.offer(old)).verdict).toBe('known');
  const afterRestart = await a.restart(2).say('health', health(10));
  expect((await b.records.offer(afterRestart)).verdict).toBe('new');
  expect((await b.records.offer(fresh)).verdict).toBe('known');
  expect(b.records.size).toBe(1);
});

test('a record replayed an hour later changes nothing, not even in an empty store', async () => {
  const a = await publisher();
  const captured = await a.records.say('health', health(50));
  const b = await publisher();
  b.time.wallMs += recordAgeMsMax + 1;
  expect((await b.records.offer(captured)).verdict).toBe('stale');
  expect(b.records.size).toBe(0);
});

test('what two relays have counts, although the clock of its speaker is hours behind', async () => {
  const a = await publisher();
  const b = await publisher();
  a.time.wallMs -= 3 * recordAgeMsMax;
  const said = await a.records.say('health', health(50));
  const verdicts: string[] = [];
  for (const by of ['x', 'x', 'y', 'x']) verdicts.push((await b.records.offer(said, by)).verdict);
  expect(verdicts).toEqual(['stale', 'stale', 'new', 'known']);
  const next = await a.records.say('health', health(60));
  expect((await b.records.offer(next, 'x')).verdict).toBe('new');
});

test('a member that returns with a clock that is hours behind is heard again', async () => {
  const a = await publisher();
  const b = await publisher();
  expect((await b.records.offer(await a.records.say('health', health(0)))).verdict).toBe('new');
  a.time.wallMs -= 4 * recordAgeMsMax;
  const back = a.restart(2);
  expect((await b.records.offer(await back.say('health', health(90)))).verdict).toBe('new');
});

test('a record of another cluster is refused; one from before the join is not', async () => {
  const a = await publisher({ cluster: 'aa' });
  const b = await publisher({ cluster: 'bb' });
  const joiner = await publisher();
  expect((await b.records.offer(await a.records.say('health', health(1)))).verdict).toBe(
    'other-cluster',
  );
  expect((await b.records.offer(await joiner.records.say('health', health(1)))).verdict).toBe(
    'new',
  );
});

test('a changed byte anywhere is malformed or forged', async () => {
  const a = await publisher();
  const b = await publisher();
  const record = await a.records.say('health', health(50));
  for (let at = 0; at < record.length; at++) {
    const changed = Uint8Array.from(record);
    changed[at] = (changed[at] ?? 0) ^ 1;
    const { verdict } = await b.records.offer(changed);
    expect(['malformed', 'forged', 'stale'], `byte ${at}`).toContain(verdict);
  }
  expect(b.records.size).toBe(0);
});

test("a record in another member's name is refused, whoever signs it", async () => {
  const a = await publisher();
  const mallory = await publisher();
  const b = await publisher();
  const own = decodeSignedRecord(await mallory.records.say('health', health(1)));
  const statement = encode({ v: 1, ...own.record, from: a.self });
  expect((await b.records.offer(encode([statement, own.signature]))).verdict).toBe('forged');
  const nobody = encode({ v: 1, ...own.record, from: 'nobody' });
  expect((await b.records.offer(encode([nobody, own.signature]))).verdict).toBe('forged');
});

test('two stores agree after one exchange of digests', async () => {
  const publishers = await Promise.all(Array.from({ length: 6 }, () => publisher()));
  const [a, b] = [await publisher(), await publisher()];
  for (const [i, one] of publishers.entries()) {
    const first = await one.records.say('health', health(1));
    const second = await one.records.say('health', health(2));
    await a.records.offer(i % 2 ? first : second);
    await b.records.offer(i % 2 ? second : first);
  }
  const wants = b.records.missing(a.records.digest(), 100);
  for (const record of b.records.newerThan(a.records.digest(), 100)) await a.records.offer(record);
  for (const record of a.records.pick(wants)) await b.records.offer(record);
  const sorted = (records: Records) => records.digest().map(String).sort();
  expect(sorted(a.records)).toEqual(sorted(b.records));
  expect(a.records.newerThan(b.records.digest(), 100)).toEqual([]);
});

describe('records of members that left an hour ago', () => {
  async function oldStore() {
    const old = await publisher();
    for (let i = 0; i < 130; i++) {
      const gone = await publisher();
      await old.records.offer(await gone.records.say('health', health(1)));
    }
    old.time.wallMs += 2 * recordAgeMsMax;
    old.time.monoMs += 2 * recordAgeMsMax;
    const fresh = await publisher();
    fresh.time.wallMs = old.time.wallMs;
    await old.records.offer(await fresh.records.say('health', health(90)));
    const newcomer = await publisher();
    newcomer.time.wallMs = old.time.wallMs;
    return { old: old.records, fresh: fresh.self, newcomer: newcomer.records };
  }
  const publishers = (records: Records) => records.digest().map(([, from]) => from);

  test('do not crowd out the other records in an exchange', async () => {
    const { old, fresh, newcomer } = await oldStore();
    expect(newcomer.missing(old.digest(), 128)).toEqual([['health', fresh]]);
    const offered = old.newerThan(newcomer.digest(), 128);
    for (const record of offered) await newcomer.offer(record);
    expect(publishers(newcomer)).toEqual([fresh]);
    expect(offered).toHaveLength(1);
  });

  test('are sent to a member that returns, so that it can exceed its last incarnation', async () => {
    const back = await publisher();
    const other = await publisher();
    await other.records.offer(await back.restart(7).say('health', health(1)));
    other.time.monoMs += 2 * recordAgeMsMax;
    await back.records.say('health', health(2));
    const [told = new Uint8Array()] = other.records.newerThan(back.records.digest(), 128);
    expect(decodeSignedRecord(told).record).toMatchObject({ from: back.self, incarnation: 7 });
  });
});

test('own records can be said again, and echoes of them are known', async () => {
  const a = await publisher();
  const said = await a.records.say('health', health(50));
  expect((await a.records.offer(said)).verdict).toBe('known');
  expect(a.records.own()).toHaveLength(1);
});
