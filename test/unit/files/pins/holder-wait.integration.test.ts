/** Which writes wait for their copies, and what they leave behind if those do not come. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { CopiesTimeout, type WantedCopies } from '#replication/copy-waits.ts';
import { useStoredName } from '../../cli/commands/stored-name.ts';

const withName = await useStoredName();
const nowhere = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';

/** A cluster of three, whose copies come until `fail` is called. */
async function setUp() {
  const stored = await withName();
  const { agent, cli, home, write } = stored;
  for (const at of [1, 2])
    agent.members.push({ name: `w${at}`, peerId: `p${at}`, role: 'worker', zone: '', tags: {} });
  const waits: WantedCopies[] = [];
  let comes = true;
  const damaged = new Set<string>();
  const stores = agent.stores();
  const { pin } = agent;
  async function upkeep(peer: string) {
    if (damaged.has(peer)) throw new AgentError('damaged', 'a block is missing');
    return { blocks: 1 };
  }
  Object.assign(agent, {
    stores: () => ({ ...stores, upkeep }),
    pin: async (cid: string) => ({
      ...(await pin(cid)),
      copies: agent.members.map(({ peerId }) => ({ peerId, verified: true, status: null })),
    }),
    waitForCopies: async (wanted: WantedCopies) => {
      waits.push(wanted);
      if (comes) return wanted.min;
      throw new CopiesTimeout({ cid: wanted.cid, verified: 1 }, '1 of its 2 copies are verified');
    },
  });
  async function json(...words: string[]) {
    const { code, out, err } = await cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  const unawaited = async (text: string): Promise<string> =>
    (await json('add', write(`${text}.txt`, text), '--no-wait')).cid;
  const current = async (): Promise<string> =>
    (await json('name', 'history', 'app')).versions[0].cid;
  const fail = (): void => {
    comes = false;
  };
  return { ...stored, app: join(home, 'app'), waits, damaged, json, unawaited, current, fail };
}

test('an add waits for a minute without progress, and keeps its pin if that passes', async () => {
  const { agent, cli, json, write, waits, fail } = await setUp();
  expect(await json('add', write('a', 'a'))).toMatchObject({ verified: 2 });
  expect(waits).toMatchObject([{ min: 2, stallMs: 60_000 }]);
  fail();
  const failed = await cli('add', write('b', 'b'));
  expect(failed).toMatchObject({ code: 9, err: expect.stringContaining('1 of its 2 copies') });
  expect(agent.pinOf(waits[1]?.cid ?? '')).toMatchObject({ name: 'b', expiresAtMs: null });
  expect(await json('add', write('c', 'c'), '--no-wait')).toMatchObject({ verified: null });
});

test('all nodes of a smaller cluster or rule are enough, and the pin keeps its minimum', async () => {
  const { agent, json, write, waits, damaged } = await setUp();
  expect(await json('add', write('a', 'a'), '--min', '5')).toMatchObject({ min: 5, verified: 3 });
  await json('add', write('b', 'b'), '--min', '3', '--on', 'master-1,w1,w2', '--no-wait');
  agent.members.push({ name: 'w3', peerId: 'p3', role: 'worker', zone: '', tags: {} });
  agent.members.splice(1, 1);
  // It is outside the rule, and has no copy.
  damaged.add('p3');
  expect(await json('add', write('b', 'b'))).toMatchObject({ min: 3, verified: 2 });
  agent.members.splice(1);
  expect(await json('add', write('c', 'c'))).toMatchObject({ min: 2, verified: 1 });
  expect(waits).toHaveLength(2);
});

test('a sync moves the name only with its copies, and then owns the pin', async () => {
  const { agent, app, cid, cli, json, write, waits, current, fail } = await setUp();
  write('app/second');
  const second = await json('sync', app, 'app');
  expect(second).toMatchObject({ moved: true, verified: 2 });
  expect(agent.pinOf(second.cid)).toMatchObject({ name: 'app', expiresAtMs: null, labels: {} });
  expect((await json('name', 'history', 'app')).versions).toMatchObject([
    { cid: second.cid, pin: 'name' },
    { cid, pin: 'name' },
  ]);

  fail();
  write('app/third');
  const failed = await cli('sync', app, 'app');
  expect(failed).toMatchObject({ code: 9, err: expect.stringContaining('@app has not moved') });
  expect(await current()).toBe(second.cid);
  const staged = waits.at(-1)?.cid ?? '';
  expect(agent.pinOf(staged)?.expiresAtMs).toBeGreaterThan(Date.now());
  expect(await json('sync', app, 'app', '--no-wait')).toMatchObject({ cid: staged, moved: true });
  expect(agent.pinOf(staged)).toMatchObject({ name: 'app', expiresAtMs: null });
  // The name points there already, but a sync says that the folder is stored.
  agent.verifiedCopiesOf = () => 1;
  expect((await cli('sync', app, 'app')).code).toBe(9);
});

test('a name does not move to content that lost its pin during the wait', async () => {
  const { agent, app, cid, cli, write, current } = await setUp();
  Object.assign(agent, {
    waitForCopies: async (wanted: WantedCopies) => {
      agent.bench.run({ type: 'pin.rm', cid: wanted.cid, expectedVersion: null });
      return 2;
    },
  });
  write('app/second');
  expect((await cli('sync', app, 'app')).code).toBe(9);
  expect(await current()).toBe(cid);
});

test('a CID waits if a member has it, and is queued otherwise', async () => {
  const { cid, cli, json, unawaited, current, fail } = await setUp();
  const here = await unawaited('here');
  fail();
  expect((await cli('pin', 'add', here)).code).toBe(9);
  expect((await cli('name', 'set', 'app', here)).code).toBe(9);
  expect(await current()).toBe(cid);
  expect(await json('pin', 'add', nowhere)).toMatchObject({ queued: true, verified: 0 });
  expect(await json('name', 'set', 'app', nowhere)).toMatchObject({ queued: true, moved: true });
  expect((await cli('pin', 'add', nowhere, '--wait')).code).toBe(9);
});

test("a pin with fewer copies than the name's gets those before the name moves", async () => {
  const { agent, json, write, waits } = await setUp();
  const { cid } = await json('add', write('one', 'one'), '--min', '1', '--max', '1');
  const { waitForCopies } = agent;
  Object.assign(agent, {
    waitForCopies: (wanted: WantedCopies) => {
      expect(agent.pinOf(cid)).toMatchObject({ min: 2, max: 3, name: 'one' });
      return waitForCopies(wanted);
    },
  });
  await json('name', 'set', 'app', cid);
  expect(waits).toMatchObject([{ cid, min: 2 }]);
});

test('an add of pinned content fails while too few holders can read their copies', async () => {
  const { cli, write, unawaited, damaged } = await setUp();
  await unawaited('again');
  const words = ['add', write('again.txt', 'again'), '--wait', '1s'];
  damaged.add('p1').add('p2');
  expect(await cli(...words)).toMatchObject({
    code: 9,
    err: expect.stringContaining('1 of its 2 copies were read whole'),
  });
  damaged.delete('p2');
  expect((await cli(...words)).code).toBe(0);
});

test('the repeat of a pin that has not got its copies fails too, although its expiry is later', async () => {
  const { cli, unawaited, fail } = await setUp();
  const words = ['pin', 'add', await unawaited('here'), '--expire-in', '30d'];
  await cli(...words);
  fail();
  expect((await cli(...words)).code).toBe(9);
});

test('settings, rollbacks and imports wait for nothing', async () => {
  const { app, cid, json, write, unawaited, waits, fail } = await setUp();
  const here = await unawaited('here');
  write('app/second');
  const second = await json('sync', app, 'app', '--no-wait');
  fail();
  await json('pin', 'add', here, '--min', '3');
  await json('pin', 'add', here, '--no-public');
  await json('name', 'set', 'app', '--keep', '5');
  expect(await json('name', 'rollback', 'app')).toMatchObject({ cid });
  await json('name', 'set', 'app', second.cid);
  await json('pin', 'import', write('list', `${await unawaited('listed')}\n`));
  expect(waits).toEqual([]);
});
