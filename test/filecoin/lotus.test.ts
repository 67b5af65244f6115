/** The real Lotus under a real agent, at genesis and on snapshots of a test chain. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import type { DaemonView } from '#daemons/api.ts';
import { serve } from '../http-server.ts';
import { exportSnapshot } from './chain/chain.ts';
import { lotusBinary } from './chain/lotus-program.ts';
import { chain, isAnswering, managed, name, problemsOf, startAgent } from './lotus-node.ts';

const lotus = async ({ folder }: DaemonView, ...args: string[]): Promise<string> =>
  (await execa(lotusBinary, args, { env: { LOTUS_PATH: folder ?? '' } })).stdout;

const outputOf = ({ folder }: DaemonView): string =>
  readFileSync(join(folder ?? '', '../output.log'), 'utf8');

// The gate selects this test by the start of its title.
test('smoke: it starts, is healed after a kill, is adopted by the next agent, and stops', async () => {
  const agent = await startAgent(managed());
  const first = await agent.lotusUntil('answers', isAnswering);
  expect(first.finding?.facts).toMatchObject({
    version: expect.stringMatching(/^1\.39\.1/),
    node_type: 'lotus',
    chain_height: 0,
    wallet_balance: 'no wallet',
  });
  expect(outputOf(first)).not.toContain('error in RPC call');

  process.kill(first.pid ?? Number.NaN, 'SIGKILL');
  const second = await agent.lotusUntil('is back', (it) => isAnswering(it) && it.pid !== first.pid);
  await agent.signal(name, 'SIGKILL');
  agent.start(name);
  const adopted = await agent.lotusUntil('is adopted', isAnswering);
  expect(adopted).toMatchObject({ pid: second.pid, adopted: true });

  await agent.leader();
  expect((await agent.act(name, 'POST', 'lotus/stop')).body).toMatchObject({ state: 'stopped' });
  expect(() => process.kill(second.pid ?? Number.NaN, 0)).toThrow('ESRCH');
});

test('it imports a snapshot once, and is synced or behind by the age of its head', async () => {
  const snapshot = join(chain.repo, '../snapshot.car');
  await chain.halt();
  const { Height } = await chain.rpc('ChainHead');
  await exportSnapshot(chain.repo, snapshot);
  await chain.resume();
  const old = await startAgent(managed({}, { snapshot }));
  const behind = await old.lotusUntil('is behind', (it) => problemsOf(it).includes('behind'));
  expect(behind.finding?.facts).toMatchObject({ sync_status: 'syncing', chain_height: Height });
  expect(problemsOf(behind)).toEqual(['no-peers', 'behind']);
  await old.signal(name, 'SIGTERM');

  const bytes = readFileSync(snapshot);
  const asked = Promise.withResolvers<void>();
  const mayAnswer = Promise.withResolvers<void>();
  const server = await serve(async (_, response) => {
    asked.resolve();
    await mayAnswer.promise;
    response.writeHead(200, { 'content-length': bytes.length }).end(bytes);
  });
  onTestFinished(server.close);
  const fresh = await startAgent(managed(chain.following, { snapshot: server.url }));
  await asked.promise;
  await fresh.lotusUntil('imports', ({ checkError }) => /is importing/.test(checkError ?? ''));
  mayAnswer.resolve();
  const synced = await fresh.lotusUntil(
    'syncs',
    (it) => it.finding?.facts.sync_status === 'synced',
  );
  await fresh.leader();
  const again = await fresh.act(name, 'POST', 'lotus/restart');
  expect(again.body.finding?.facts.chain_height).toBeGreaterThan(Height);
  expect(outputOf(synced).match(/importing chain from/g)).toHaveLength(1);
});

test('external: a wrong token is reported, and a read-only one loses only the wallets', async () => {
  const owner = await startAgent(managed());
  const node = await owner.lotusUntil('answers', isAnswering);
  const file = join(owner.dir, 'token');
  writeFileSync(file, 'wrong');
  const url = node.finding?.facts.api_address;
  const watcher = await startAgent({ mode: 'external', url, auth: { type: 'bearer', file } });
  const probes = new Set<string | null>();
  const refused = await watcher.lotusUntil(
    'is probed three times',
    (it) => isAnswering(it) && probes.add(it.lastCheckAt).size === 3,
  );
  expect(problemsOf(refused)).toEqual(['unauthorized']);
  expect(outputOf(node).match(/^.*JWT Verification failed/gm)).toHaveLength(1);

  writeFileSync(file, await lotus(node, 'auth', 'create-token', '--perm', 'read'));
  const reading = await watcher.lotusUntil('is read', (it) => it.finding?.version !== null);
  expect(problemsOf(reading)).toEqual(['no-peers', 'behind']);
  expect(reading.finding?.facts.wallet_balance).toBe('unavailable');
});

test('a bad variable is bad-config, and the failure ends with its cause', async () => {
  const agent = await startAgent(managed({ LOTUS_CHAINSTORE_ENABLESPLITSTORE: 'perhaps' }));
  const { lastFailure } = await agent.lotusUntil('fails', (it) => it.lastFailure !== null);
  expect(lastFailure).toMatchObject({
    cause: 'bad-config',
    detail: expect.stringContaining('"perhaps": invalid syntax'),
  });
});

test('an abort is reported as that, and not by its registers', async () => {
  const agent = await startAgent(managed());
  process.kill((await agent.lotusUntil('answers', isAnswering)).pid ?? Number.NaN, 'SIGABRT');
  const { lastFailure } = await agent.lotusUntil('fails', (it) => it.lastFailure !== null);
  expect(lastFailure?.detail).toContain('last output: SIGABRT: abort');
});

test.for(Array.from({ length: 20 }, (_, i) => i + 1))('first start %i is truthful', async () => {
  const agent = await startAgent(managed());
  const first = await agent.lotusUntil('has a finding', ({ finding }) => finding !== null);
  expect(problemsOf(first)).toEqual(['no-peers', 'behind']);
  // This build has no commit to report.
  expect(JSON.stringify({ ...first.finding?.facts, commit: null })).not.toContain('unavailable');
  expect(first).toMatchObject({ state: 'running', failures: 0, alertSince: null });
});
