/** A cluster whose content does not fit on its first node comes back, apart from a lost pack. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Pin } from '#api/client/index.ts';
import { bytesOf } from '../conformance/content.ts';
import { createCluster, getJson } from './cluster.ts';
import { commandsOn, writeTree } from './shared/backup-target.ts';

const deadline = { timeout: 60_000, interval: 200 };
const index = { enabled: false };
const old = await createCluster({ names: ['master-1'], configOf: () => ({ index }) });
const names = ['master-9', 'worker-9'];
const cluster = await createCluster({
  names,
  bare: names,
  program: old.program,
  configOf: (name) => ({
    index,
    content: { storeBytesMax: name === 'master-9' ? 8_000_000 : null },
  }),
});
const target = join(old.dir, 'target');
const large = { 'a.bin': bytesOf(1, 12_000_000), 'below/b.bin': bytesOf(2, 9_000_000) };
afterAll(() => cluster.stop().then(old.stop));

/** Resolves with the CIDs, and with the pack that only `lost` is in. */
async function backUpAndLoseAPack() {
  const { run, cli, json, newFolder, startAlone } = commandsOn(old);
  const packs = () => readdirSync(join(target, 'g1/packs'));
  const folder = newFolder();
  await startAlone('master-1');
  writeTree(folder, large);
  const { cid } = await json<{ cid: string }>('master-1', 'sync', folder, 'large', '--min', '1');
  writeTree(folder, { kept: 'stays', lost: 'soon gone' });
  const add = (name: string) =>
    json<{ cid: string }>('master-1', 'add', join(folder, name), '--min', '1');
  const { cid: kept } = await add('kept');
  await cli('master-1', 'backup', '--to', target);
  const before = packs();
  const { cid: lost } = await add('lost');
  await cli('master-1', 'backup', '--to', target);
  await old.signal('master-1', 'SIGKILL');
  const [pack = ''] = packs().filter((name) => !before.includes(name));
  rmSync(join(target, 'g1/packs', pack));
  const verified = await run('master-1', 'backup', 'verify', '--from', target);
  expect(verified.exit).toBe(1);
  expect(verified.out).toMatch(
    new RegExp(`${pack} is missing\\n.*lost blocks of 1 pin:\\n  ${lost} lost\\n`),
  );
  return { cid, kept, lost, pack };
}

test('restore --missing sends each pin to a node with room, and names what is lost', async () => {
  const { cid, kept, lost, pack } = await backUpAndLoseAPack();
  const { run, cli, json, startAlone, expectContent } = commandsOn(cluster);
  const partial = await run('master-9', 'restore', '--from', target);
  expect(partial).toMatchObject({
    exit: 9,
    out: expect.stringContaining(`NOT in it: the blocks of 1 pin:\n  ${lost}`),
    err: expect.stringContaining(`${pack} is missing`),
  });
  rmSync(cluster.node('master-9').data, { recursive: true });

  await cli('master-9', 'restore', '--from', target, '--name', 'master-9', '--no-blocks');
  await startAlone('master-9');
  const wish = ['token', 'create', '--role', 'worker', '--name', 'worker-9'];
  const { token } = await json<{ token: string }>('master-9', ...wish);
  await cli('worker-9', 'join', token, '--name', 'worker-9', '--no-start');
  cluster.start('worker-9');
  const { url } = cluster.node('worker-9');
  const isReady = async () => (await getJson<{ ready: boolean }>(`${url}/readyz`))?.ready;
  await expect.poll(isReady, deadline).toBe(true);

  const sent = await run('master-9', 'restore', '--from', target, '--missing');
  expect(sent.exit, sent.out + sent.err).toBe(9);
  expect(sent.out).toMatch(
    new RegExp(`^NOT restored: ${lost} \\(.+\\): .*${pack} is missing\\nsent 2 pins`),
  );
  await expectContent('master-9', '@large', large);
  const holdersOf = async (pin: string) =>
    (await getJson<Pin>(`${url}/v1/pins/${pin}`))?.copies
      .flatMap((one) => (one.verified ? one.node : []))
      .sort();
  await expect.poll(() => holdersOf(cid), deadline).toEqual(['worker-9']);
  await expect.poll(() => holdersOf(kept), deadline).toEqual(names);
  expect((await run('master-9', 'restore', '--from', target, '--missing')).out).toContain(
    'sent 0 pins',
  );
});
