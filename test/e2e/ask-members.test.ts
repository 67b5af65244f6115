/** Asking any member through one port, ranks, the check for monitors, and shared join tokens. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { JoinToken, Status } from '#api/client/index.ts';
import { type Cluster, createCluster, freePorts } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { command } from './operator.ts';
import { nodeBinary } from './program.ts';

const names = ['master-1', 'master-2', 'worker-1', 'leecher-1'];
const poll = <T>(ask: () => T) => expect.poll(ask, { timeout: 60_000, interval: 250 });
const [proxyPort] = await freePorts(1);
let cluster: Cluster;

const get = (name: string, path: string, more: Record<string, string> = {}) =>
  fetch(`${cluster.node(name).url}${path}`, {
    headers: { authorization: `Bearer ${cluster.token(name)}`, ...more },
  });
const json = async <T>(name: string, path: string) => (await (await get(name, path)).json()) as T;
const run = (name: string, ...words: string[]) =>
  runCommand(cluster.program, [
    ...words,
    '--url',
    cluster.node(name).url,
    '--data',
    cluster.node(name).data,
  ]);

/** The complete lines of `--json`. */
const linesIn = (out: string): { node: string; ok?: false }[] =>
  out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));

/** Runs `events --all -f` until the test ends. */
function followAll(...flags: string[]) {
  const { url, data } = cluster.node('worker-1');
  const words = ['events', '--all', '-f', '--json', '--url', url, '--data', data, ...flags];
  const child = spawn(nodeBinary(), [cluster.program, ...words], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let out = '';
  child.stdout.setEncoding('utf8').on('data', (text) => {
    out += text;
  });
  return { lines: () => linesIn(out) };
}

beforeAll(async () => {
  const configOf = (name: string) => (name === 'leecher-1' ? { clusterApi: { proxyPort } } : {});
  cluster = await createCluster({ names, configOf });
  cluster.startAll();
  await cluster.voters(3);
});
afterAll(() => cluster?.stop());

test('the check of a sound cluster is one line, with the exit code 0', () =>
  poll(() => run('master-1', 'status', '--check')).toMatchObject({
    exit: 0,
    out: expect.stringMatching(/^BELLWETHER OK: .* 4 of 4 members healthy\n$/),
  }));

test('one port gives the status, events and history of each member', async () => {
  for (const name of names) {
    expect(await json('worker-1', `/status?node=${name}`)).toMatchObject({ node: { name } });
    expect(await json('worker-1', `/v1/events?node=${name}`)).toMatchObject({ node: name });
    expect(await json('worker-1', `/v1/history?metric=term&node=${name}`)).toMatchObject({
      source: name,
    });
  }
  const misspelt = await run('worker-1', 'status', '--node', 'mastr-2');
  expect(misspelt).toMatchObject({
    exit: 3,
    err: expect.stringContaining('did you mean master-2?'),
  });
});

test('events --all prints a refusal alone, and calls no member missing', async () => {
  const refused = await Promise.all([
    run('worker-1', 'events', '--all', '-n', '1001'),
    run('leecher-1', 'events', '--all'),
  ]);
  expect(refused.map(({ exit }) => exit)).toEqual([2, 6]);
  for (const { err } of refused) expect(err).not.toContain('are missing');
});

test("a leecher reads no other node, and only a master reads another's audit log", async () => {
  expect((await get('leecher-1', '/status?node=master-1')).status).toBe(403);
  expect((await get('worker-1', '/v1/audit?node=master-1')).status).toBe(403);
  // These entries are too long for one answer of the mesh.
  const unpin = Array.from({ length: 1000 }, (_, at) => `${at}`.padEnd(50, 'x'));
  const headers = {
    authorization: `Bearer ${cluster.token('worker-1')}`,
    'content-type': 'application/json',
  };
  for (let count = 0; count < 12; count++)
    await fetch(`${cluster.node('worker-1').url}/v1/pins/batch`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ unpin }),
    });
  const own = () => json<{ entries: unknown[] }>('worker-1', '/v1/audit');
  await poll(async () => (await own()).entries.length).toBe(12);
  expect(await json('master-1', '/v1/audit?node=worker-1')).toEqual(await own());
});

test("a leecher serves the reads of kubo's RPC on its proxy port", async () => {
  const add = [
    'add',
    '-',
    '--name',
    'note',
    '--wait',
    '--json',
    '--data',
    cluster.node('master-1').data,
  ];
  const { cid } = jsonOf<{ cid: string }>(
    await runCommand(cluster.program, add, { input: 'walrus' }),
  );
  const call = (path: string) =>
    fetch(`http://127.0.0.1:${proxyPort}/api/v0/${path}?arg=${cid}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${cluster.token('leecher-1')}` },
    });
  await poll(async () => (await call('cat')).text()).toBe('walrus');
  expect(await (await call('pin/rm')).text()).toContain('leecher');
});

test("a stream follows another member's events", async () => {
  const { body } = await get('worker-1', '/v1/events?node=master-2', {
    accept: 'text/event-stream',
  });
  await command(cluster, 'master-2', 'token', 'create', '--role', 'worker');
  let text = '';
  for await (const chunk of body ?? []) {
    text += Buffer.from(chunk);
    if (text.includes('event: token-created')) break;
  }
  expect(text).toContain('event: token-created');
});

test('events --all -f prints the past, and then the new events of each member once', async () => {
  const flags = ['--type', 'token-created'];
  const past = await command(cluster, 'worker-1', 'events', '--all', ...flags);
  expect(past).toMatchObject({ exit: 0, err: '' });
  const { lines } = followAll(...flags);
  await poll(lines).toEqual(linesIn(past.out));
  for (const master of ['master-1', 'master-2'])
    await command(cluster, master, 'token', 'create', '--role', 'worker');
  const sources = () => lines().map(({ node }) => node);
  await poll(() => sources().sort()).toEqual(['master-1', 'master-2', 'master-2']);
});

test('one token admits as many workers as it has uses, with its rank, until it is revoked', async () => {
  const create = (...flags: string[]) => command(cluster, 'master-1', 'token', 'create', ...flags);
  const joinAs = (name: string, token: string, ...flags: string[]) =>
    runCommand(cluster.program, [
      'join',
      token,
      '--no-start',
      ...flags,
      '--name',
      name,
      '--data',
      join(cluster.dir, name),
    ]);
  expect(await create('--role', 'master', '--uses', '2')).toMatchObject({ exit: 2 });
  const shared = jsonOf<{ token: string }>(
    await create('--role', 'worker', '--uses', '2', '--rank', '7'),
  );
  const joins = await Promise.all(
    ['a', 'b', 'c'].map((name) => joinAs(name, shared.token, '--rank', '9')),
  );
  expect(joins.map(({ exit }) => exit).sort()).toEqual([0, 0, 6]);
  expect(joins.find(({ exit }) => exit === 0)?.err).toContain('the token fixes the rank 7');
  for (const uses of ['1', '5']) {
    const { token } = jsonOf<{ token: string }>(await create('--role', 'leecher', '--uses', uses));
    expect(await command(cluster, 'master-2', 'token', 'revoke', token)).toMatchObject({ exit: 0 });
    expect(await joinAs('d', token)).toMatchObject({
      exit: 6,
      err: expect.stringContaining('was revoked'),
    });
  }
  const listed = jsonOf<JoinToken[]>(await command(cluster, 'master-1', 'token', 'ls'));
  expect(listed.slice(0, 3)).toMatchObject([
    { state: 'revoked', used: 0 },
    { state: 'revoked', used: 0 },
    { state: 'used', used: 2, uses: 2, rank: 7, users: { length: 2 } },
  ]);
});

test('a higher rank is shown, takes the lead, and is announced by a switchover', async () => {
  const leader = await cluster.leader();
  const other = leader === 'master-1' ? 'master-2' : 'master-1';
  expect(await run('master-1', 'role', 'set', other, 'master', '--rank', '5')).toMatchObject({
    exit: 0,
  });
  await cluster.leads(other);
  const { members } = await json<Status>('worker-1', '/status');
  expect(members.map(({ rank }) => rank)).toEqual([3005, 3000, 2000, 0]);
  await cluster.voters(3);
  expect((await run(other, 'switchover', '--to', leader)).err).toContain(
    `${other} has a higher rank`,
  );
});

test('events --all names a silent member, and the check reports it', async () => {
  const check = (...flags: string[]) => run('master-1', 'status', '--check', ...flags);
  const missing = { ok: false, node: 'leecher-1', code: 'unavailable' };
  const following = followAll('--type', 'started');
  await poll(following.lines).toContainEqual(
    expect.objectContaining({ node: 'leecher-1', type: 'started' }),
  );
  await cluster.signal('leecher-1', 'SIGKILL');
  const all = await command(cluster, 'master-1', 'events', '--all', '--type', 'started');
  const lines = linesIn(all.out);
  const sources = lines.filter(({ ok }) => ok !== false).map(({ node }) => node);
  expect(sources.sort()).toEqual(['master-1', 'master-2', 'worker-1']);
  expect(lines).toContainEqual(expect.objectContaining(missing));
  expect(all.exit).toBe(9);
  expect(all.err).toContain('the events of leecher-1 are missing');
  await poll(following.lines).toContainEqual(expect.objectContaining(missing));
  await poll(() => check()).toMatchObject({
    exit: 2,
    out: expect.stringMatching(/^BELLWETHER CRITICAL: leecher-1 .*\n$/),
  });
  expect([(await check('--node', 'leecher-1')).exit, (await check('--nod')).exit]).toEqual([3, 3]);
  const ofLeecher = following.lines().filter(({ node }) => node === 'leecher-1');
  expect(ofLeecher).toMatchObject([{ type: 'started' }, missing]);
});

test('a member that starts is unavailable until it answers, and refuses no question', async () => {
  const statuses = new Set<number>();
  async function askUntilAnswered(): Promise<void> {
    const ask = async (): Promise<number> => {
      const response = await get('master-1', '/v1/daemons?node=leecher-1');
      await response.arrayBuffer();
      statuses.add(response.status);
      return response.status;
    };
    await expect.poll(ask, { timeout: 60_000, interval: 5 }).toBe(200);
  }
  for (let starts = 0; starts < 3; starts += 1) {
    if (cluster.node('leecher-1').running()) await cluster.signal('leecher-1', 'SIGKILL');
    cluster.start('leecher-1');
    await Promise.all([askUntilAnswered(), askUntilAnswered()]);
  }
  expect([...statuses].sort()).toEqual([200, 503]);
});
