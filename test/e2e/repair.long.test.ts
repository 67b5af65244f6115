/**
 * A node with a damaged store refuses to start, names the file and says the ways out; `repair` then
 * does what is safe for exactly that damage.
 */
import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join as pathOf } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, createCluster, until } from './cluster.ts';
import { type Ended, jsonOf, runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';
import { compare, createWriter, readIndex, type Writer } from './writer.ts';

let cluster: Cluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

const three = ['master-1', 'master-2', 'worker-1'];

interface Repaired {
  readonly ok: boolean;
  readonly code: string;
  readonly detail: string;
  readonly done: string;
  readonly damage: string | null;
  readonly archive: string | null;
  readonly next: string;
}

async function startThree(
  log: Record<string, number>,
  names = three,
): Promise<{ it: Cluster; writer: Writer }> {
  const it = await createCluster({ names, log });
  cluster = it;
  for (const name of names) it.start(name);
  await it.leader();
  await it.voters(3);
  const target = { url: it.node('master-1').url, token: it.token('master-1') };
  const writer = createWriter({ target: () => target, prefix: 'k', lanes: 8 });
  return { it, writer };
}

const repair = (it: Cluster, name: string, ...more: string[]): Promise<Ended> =>
  runCommand(it.program, ['repair', '--data', it.node(name).data, '--json', ...more]);

/** Starts the node, which must refuse; what it said. */
async function refusal(it: Cluster, name: string): Promise<string> {
  const before = readFileSync(it.node(name).logFile, 'utf8').length;
  it.start(name);
  await until(`${name} refuses to start`, () => (it.node(name).running() ? null : true), {
    deadlineMs: 60_000,
  });
  return readFileSync(it.node(name).logFile, 'utf8').slice(before);
}

async function complete(it: Cluster, name: string, writer: Writer): Promise<void> {
  const found = await until(
    `${name} has every acknowledged write`,
    async () => {
      if ((await it.status(name)) === null) return null;
      const result = compare(writer.acknowledged, await readIndex(it.node(name).url, 'k'));
      return result.lost.length === 0 ? result : null;
    },
    { deadlineMs: 60_000 },
  );
  expect(found.doubled).toEqual([]);
}

/** Changes a key in the catalog's file, as a disk might. */
function damageCatalog(it: Cluster, name: string): string {
  const dir = pathOf(it.node(name).data, 'catalog');
  const file = readdirSync(dir).find((each) => each.endsWith('.sqlite')) ?? '';
  const path = pathOf(dir, file);
  const bytes = readFileSync(path);
  let damaged = 0;
  for (let at = bytes.indexOf('k20'); at >= 0; at = bytes.indexOf('k20', at + 1)) {
    bytes[at + 1] = 0x7a;
    damaged += 1;
  }
  expect(damaged).toBeGreaterThan(0);
  writeFileSync(path, bytes);
  return path;
}

/** Changes a bit in the log, as a disk might; the file. */
function damageLog(it: Cluster, name: string): string {
  const dir = pathOf(it.node(name).data, 'log');
  const segment = readdirSync(dir).find((each) => each.endsWith('.log')) ?? '';
  const path = pathOf(dir, segment);
  const bytes = readFileSync(path);
  bytes[6000] = (bytes[6000] ?? 0) ^ 4;
  writeFileSync(path, bytes);
  return path;
}

const at = (it: Cluster, name: string): string[] => {
  const { url, data } = it.node(name);
  return ['--url', url, '--data', data, '--json'];
};

/** In the folder that it had, by a token of that master. */
async function joinAnew(it: Cluster, name: string, master: string): Promise<void> {
  const { data, role } = it.node(name);
  const wish = ['token', 'create', '--role', role, '--name', name, ...at(it, master)];
  const made = await runCommand(it.program, wish);
  expect(made, made.err).toMatchObject({ exit: 0 });
  const { token } = jsonOf<{ token: string }>(made);
  const join = ['join', token, '--name', name, '--data', data, '--no-start', '--json'];
  const joined = await runCommand(it.program, join);
  expect(joined, joined.err).toMatchObject({ exit: 0 });
  it.start(name);
}

test('a damaged catalog is made again from the log', async () => {
  const { it, writer } = await startThree({});
  await until('writes flow', () => (writer.acknowledged.size > 100 ? true : null), {
    deadlineMs: 60_000,
  });
  await writer.stop();
  await complete(it, 'worker-1', writer);
  await it.signal('worker-1', 'SIGTERM');
  expect(jsonOf<Repaired>(await repair(it, 'worker-1'))).toMatchObject({ done: 'nothing' });
  const path = damageCatalog(it, 'worker-1');
  const said = await refusal(it, 'worker-1');
  expect(said).toContain(path);
  expect(said).toContain('bellwether repair --data');
  expect(said).toContain('bellwether restore FILE --data');
  const mended = await repair(it, 'worker-1');
  expect(mended, mended.err).toMatchObject({ exit: 0 });
  expect(jsonOf<Repaired>(mended)).toMatchObject({ done: 'catalog-from-log' });
  it.start('worker-1');
  await complete(it, 'worker-1', writer);
});

test('a damaged catalog of a cut log comes from a backup of another member', async () => {
  const { it, writer } = await startThree({ keepEntries: 50, cutEntries: 100 });
  await until(
    'the log of worker-1 is cut',
    async () => {
      const page = await it.status('worker-1');
      return page !== null && page.log.firstIndex > 100 ? page : null;
    },
    { deadlineMs: 60_000, seen: () => it.status('worker-1') },
  );
  await it.signal('worker-1', 'SIGTERM');
  const path = damageCatalog(it, 'worker-1');
  // The others go on, and beyond the end of its log.
  const target = writer.acknowledged.size + 300;
  await until('more is written', () => (writer.acknowledged.size > target ? true : null), {
    deadlineMs: 60_000,
  });
  await writer.stop();
  expect(await refusal(it, 'worker-1')).toContain(path);
  const alone = await repair(it, 'worker-1');
  expect(alone.exit).toBe(1);
  expect(jsonOf<Repaired>(alone).detail).toContain('--from FILE');
  const file = pathOf(it.dir, 'other.backup');
  const { url, data } = it.node('master-2');
  const made = await runCommand(it.program, [
    'backup',
    file,
    '--catalog-only',
    '--url',
    url,
    '--data',
    data,
  ]);
  expect(made, made.err).toMatchObject({ exit: 0 });
  const mended = await repair(it, 'worker-1', '--from', file);
  expect(mended, mended.err).toMatchObject({ exit: 0 });
  expect(jsonOf<Repaired>(mended)).toMatchObject({ done: 'catalog-from-backup' });
  it.start('worker-1');
  await complete(it, 'worker-1', writer);
});

test('a damaged log lets a node come back as a new one only', async () => {
  const { it, writer } = await startThree({});
  await until('writes flow', () => (writer.acknowledged.size > 200 ? true : null), {
    deadlineMs: 60_000,
  });
  const added = await fetch(`${it.node('worker-1').url}/v1/content?name=note&min=1&max=1`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${it.token('worker-1')}`,
      'content-type': 'application/octet-stream',
    },
    body: 'a block that stays',
  });
  expect(added.status).toBe(201);
  const { cid } = (await added.json()) as { cid: string };
  await writer.stop();
  const before = await it.status('worker-1');
  await it.signal('worker-1', 'SIGTERM');
  const path = damageLog(it, 'worker-1');
  expect(await refusal(it, 'worker-1')).toContain(path);
  const kept = await repair(it, 'worker-1');
  expect(kept.exit).toBe(1);
  expect(jsonOf<Repaired>(kept).detail).toContain('--as-new-node');
  const done = await repair(it, 'worker-1', '--as-new-node');
  expect(done, done.err).toMatchObject({ exit: 0 });
  expect(jsonOf<Repaired>(done)).toMatchObject({ done: 'new-node' });
  // Its name belongs to the lost key until that is forgotten; then a token lets a new key have it.
  const leads = await it.leader();
  const forget = ['forget', 'worker-1', '--force', ...at(it, leads)];
  const forgotten = await runCommand(it.program, forget);
  expect(forgotten, forgotten.err).toMatchObject({ exit: 0 });
  await joinAnew(it, 'worker-1', leads);
  await complete(it, 'worker-1', writer);
  const page = await it.status('worker-1');
  expect(page?.node.peerId).not.toBe(before?.node.peerId);
  const got = await fetchAsOwner(`${it.node('worker-1').url}/v1/content/${cid}`);
  expect(await got.text()).toBe('a block that stays');
});

test('the only master comes back though its log is damaged: its key makes another one', async () => {
  const { it, writer } = await startThree({}, ['master-1', 'worker-1', 'worker-2']);
  await until('writes flow', () => (writer.acknowledged.size > 200 ? true : null), {
    deadlineMs: 60_000,
  });
  await writer.stop();
  await it.signal('master-1', 'SIGTERM');
  const path = damageLog(it, 'master-1');
  expect(await refusal(it, 'master-1')).toContain(path);
  const done = await repair(it, 'master-1', '--as-new-node');
  expect(done, done.err).toMatchObject({ exit: 0 });
  const { archive, next } = jsonOf<Repaired>(done);
  const key = pathOf(archive ?? '', 'authority.key');
  expect(next).toContain(`copy ${key} into the data folder of a worker`);
  await it.leader();
  const forget = () => runCommand(it.program, ['forget', 'master-1', ...at(it, 'worker-1')]);
  const refused = await forget();
  expect([refused.exit, refused.out]).toEqual([4, expect.stringContaining('holder of the CA key')]);

  await it.signal('worker-1', 'SIGTERM');
  copyFileSync(key, pathOf(it.node('worker-1').data, 'authority.key'));
  it.start('worker-1');
  await it.leader();
  const promote = ['role', 'set', 'worker-1', 'master', ...at(it, 'worker-1')];
  const promoted = await runCommand(it.program, promote);
  expect(promoted, promoted.err).toMatchObject({ exit: 0 });
  // Once it counts as a master itself and has missed the other one for long enough.
  await until('master-1 is forgotten', async () => ((await forget()).exit === 0 ? true : null), {
    deadlineMs: 60_000,
    seen: forget,
  });
  await joinAnew(it, 'master-1', 'worker-1');
  await complete(it, 'master-1', writer);
  expect(existsSync(pathOf(it.node('master-1').data, 'authority.key'))).toBe(true);
  const page = await it.status('worker-2');
  const masters = page?.members.filter(({ role }) => role === 'master').map(({ name }) => name);
  expect(masters?.sort()).toEqual(['master-1', 'worker-1']);
});
