/** The real program of the last release updates itself to this one, and can roll that back. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDaemonCluster } from '../daemons/daemon-cluster.ts';
import { service } from '../daemons/shared-fleet.ts';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import { until } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { builtVersion, configure, packRelease, runningOn, update } from './releases.ts';

const name = 'master-1';
const lastRelease = '0.7.0';
const deadlineMs = 60_000;

test('a failed trial leaves its writes to the last release, and a second one updates', async () => {
  const released = programOfCommit(releasedCommits[lastRelease]);
  const cluster = await createDaemonCluster({
    names: [name],
    bare: [name],
    workersMayLead: true,
    engine: 'ipfs-cluster',
    programOf: () => released,
  });
  onTestFinished(cluster.end);
  const { url, data } = cluster.node(name);
  const run = (...words: string[]) =>
    runCommand(released, [...words, '--data', data], { deadlineMs });
  const isReady = async (version: string) =>
    (await runningOn(cluster, name))?.version === version && (await fetch(`${url}/readyz`)).ok;
  const runs = (version: string) =>
    until(`${version} is ready`, async () => (await isReady(version)) || null, { deadlineMs });
  const texts = new Map<string, string>();
  async function add(word: string): Promise<void> {
    const file = join(cluster.dir, `${word}.txt`);
    texts.set(word, `${'Many words. '.repeat(2000)} A ${word}.`);
    writeFileSync(file, texts.get(word) ?? '');
    expect(await run('add', file)).toMatchObject({ exit: 0 });
  }
  async function expectAllTexts(): Promise<void> {
    for (const [word, text] of texts) {
      expect((await run('cat', `${word}.txt`)).out).toBe(text);
      await expect
        .poll(async () => jsonOf(await run('search', word, '--json')), { timeout: deadlineMs })
        .toMatchObject({ hits: [{ name: `${word}.txt` }] });
    }
  }
  const daemons = () => Promise.all(['ipfs', service].map((type) => cluster.daemon(name, type)));
  const source = packRelease(cluster, builtVersion);
  const updateByReleased = (...flags: string[]) =>
    update({ ...cluster, program: released }, name, ...flags);

  await run('init', '--name', name);
  cluster.start(name);
  await runs(lastRelease);
  await cluster.runs(name, service);
  await add('narwhal');

  configure(cluster, { source, settleMs: 600_000 });
  const failing = updateByReleased();
  await runs(builtVersion);
  // What the trial starts, the last release must be able to adopt.
  for (const type of ['ipfs', service]) {
    const words = ['daemon', 'restart', type, '--force', '--data', data];
    expect(await runCommand(cluster.program, words, { deadlineMs })).toMatchObject({ exit: 0 });
  }
  await cluster.runs(name, service);
  const pids = (await daemons()).map((view) => view?.pid);
  await add('walrus');
  await expectAllTexts();
  const { attempt } = JSON.parse(readFileSync(join(data, 'update/state.json'), 'utf8'));
  process.kill(attempt.child.pid, 'SIGKILL');
  expect(await failing).toMatchObject({ exit: 4, detail: expect.stringContaining('rolled back') });
  await runs(lastRelease);
  const serving = { state: 'running', checkError: null, finding: { problems: [] } };
  await expect
    .poll(daemons, { timeout: deadlineMs })
    .toMatchObject(pids.map((pid) => ({ ...serving, pid })));
  await expectAllTexts();

  configure(cluster, { source });
  expect(await updateByReleased('--retry')).toMatchObject({ exit: 0, result: 'updated' });
  const kuboUrl = async () => (await cluster.daemon(name, 'ipfs'))?.url;
  await expect.poll(kuboUrl, { timeout: deadlineMs }).toMatch(/^unix:/);
  await cluster.signal(name, 'SIGKILL');
  cluster.start(name);
  await runs(builtVersion);
  await expectAllTexts();
}, 300_000);
