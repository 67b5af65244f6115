import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonCluster } from '../daemons/daemon-cluster.ts';
import { userOf } from '../daemons/engine-cluster.ts';
import { until } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { fillBuckets } from './record-buckets.ts';
import { type Asked, fillEdits } from './record-edited-name.ts';
import { fillFederation } from './record-federation.ts';
import {
  createLoneMaster,
  type Engine,
  type Exchange,
  type LoneMaster,
  name,
  type Recording,
  send,
} from './recorded-agent.ts';
import { pack, packData } from './recorded-data.ts';

type Fields = Record<string, unknown>;

/** What describes the running process or the machine, and not what is stored. */
const passingFields = new Set([
  ...['staleMs', 'appliedIndex', 'delegates', 'info', 'detail', 'notice', 'why'],
  ...['copies', 'allocations', 'verified', 'checking', 'followerCopies'],
]);

function stored(answer: unknown, without?: string): unknown {
  const isLeftOut = (key: string): boolean => passingFields.has(key) || key === without;
  const hasPort = (value: unknown): boolean =>
    typeof value === 'string' && /^http:\/\/[^/]+:\d+/.test(value);
  return JSON.parse(
    JSON.stringify(answer, (key, value) => (isLeftOut(key) || hasPort(value) ? undefined : value)),
  );
}

async function fill(cluster: LoneMaster, run: (...args: string[]) => Promise<string>) {
  const token = cluster.token(name);
  async function change(method: string, path: string, body?: object): Promise<Fields> {
    const { status, answer } = await send(cluster, { method, path, token, ...(body && { body }) });
    if (status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(answer)}`);
    return answer as Fields;
  }
  await change('PUT', '/v1/settings/replication.min', { value: 1 });
  await change('PUT', '/v1/settings/alerts.rules.disk.threshold', { value: 97 });
  await change('POST', '/v1/alerts/silences', { rule: 'disk', durationMs: '7d', reason: 'move' });
  const reader = await change('POST', '/v1/api-tokens', { scope: 'read', name: 'reader' });
  const admin = await change('POST', '/v1/api-tokens', { scope: 'admin', name: 'admin' });
  const revoked = await change('POST', '/v1/api-tokens', { scope: 'write', name: 'revoked' });
  await change('DELETE', `/v1/api-tokens/${revoked.id}`);
  await change('POST', '/v1/tokens', { role: 'worker', uses: 3, rank: 100 });
  const { fence } = await change('POST', '/v1/locks/shearing', { holdMs: '12h' });
  await change('DELETE', `/v1/locks/shearing?fence=${fence}`);

  const folder = join(cluster.dir, 'flock');
  mkdirSync(folder);
  writeFileSync(join(folder, 'sheep.txt'), 'The wether wears a bell and leads the flock.\n');
  writeFileSync(join(folder, 'goats.md'), '# Goats\n\nGoats climb and follow nobody.\n');
  const { cid } = JSON.parse(await run('add', folder, '--json')) as { cid: string };
  await change('PUT', '/v1/index/embeddings/own', { vector: [1, 2, 3], collection: 'own' });
  await change('PUT', '/v1/index/knowledge_graph/edge', { from: 'a', to: 'b', type: 'leads' });

  const user = userOf(cluster);
  const requested: string[] = [];
  for (const text of ['first', 'second']) {
    writeFileSync(join(cluster.dir, text), `the ${text} version`);
    requested.push(await user.ipfs(name, 'add', '-Q', join(cluster.dir, text)));
  }
  const first = await change('POST', '/pinning/pins', { cid: requested[0], name: 'site' });
  const pin = { cid: requested[1], name: 'site', meta: { app: 'recorder' } };
  await change('POST', `/pinning/pins/${first.requestid}`, pin);
  await change('POST', '/pinning/pins', { cid, name: 'flock' });

  const site = join(cluster.dir, 'site');
  mkdirSync(site);
  // Larger than a block that is stored as a row.
  writeFileSync(join(site, 'large.bin'), Buffer.alloc(20_000, 1));
  for (const text of ['The pasture opens in May.', 'The pasture opens in June.']) {
    // Long enough for its search results to be a pack.
    writeFileSync(join(site, 'index.html'), `<p>${text}</p>`.repeat(50));
    await run('sync', site, 'site', '--public', '--domain', 'example.org', '--keep', '3');
  }
  await run('name', 'set', 'private', cid);
  writeFileSync(join(cluster.dir, 'notice.txt'), 'Shearing is on Monday.\n');
  const policy = ['--on', name, '--label', 'owner=ann', '--public', '--quiet'];
  const notice = (await run('add', join(cluster.dir, 'notice.txt'), ...policy)).trim();
  const buckets = await fillBuckets(cluster.s3Url, run);
  const ofEdits = await fillEdits(cluster, run);
  return { buckets, ofEdits, cid, notice, requested: requested[1], reader, admin, revoked };
}

async function exchangesOf(
  cluster: DaemonCluster,
  made: Awaited<ReturnType<typeof fill>>,
  ofFederation: readonly Asked[],
): Promise<Exchange[]> {
  const own = cluster.token(name);
  const token = String(made.reader.token);
  const waitFor = (path: string, isThere: (answer: Fields) => boolean) =>
    until(
      path,
      async () => isThere((await send(cluster, { path, token })).answer as Fields) || null,
      { deadlineMs: 120_000, everyMs: 500, seen: () => send(cluster, { path, token }) },
    );
  const has = (field: string, count: number) => (answer: Fields) =>
    ((answer[field] as unknown[] | undefined)?.length ?? 0) >= count;
  const history = '/v1/history?metric=disk_percent&step=10000';
  await waitFor('/pinning/pins', has('results', 2));
  await waitFor('/v1/search?q=pasture&mode=text', has('hits', 1));
  await waitFor('/v1/search?q=shearing&mode=text', has('hits', 1));
  await waitFor('/v1/search?q=wether&mode=semantic', has('hits', 4));
  await waitFor('/v1/index/content_metadata?prefix=$bw/pack/', has('entries', 1));
  for (const kind of ['queue', 'embed'])
    await waitFor(
      `/v1/index/content_metadata?prefix=$bw/${kind}/`,
      (page) => !has('entries', 1)(page),
    );
  await waitFor('/v1/names/site', ({ ipns }) => typeof ipns === 'string');
  await waitFor(history, has('points', 3));
  // The newest slot may still get samples.
  const range = `from=${Date.now() - 600_000}&to=${Date.now() - 10_000}`;
  const asked: Asked[] = [
    { path: '/v1/pins' },
    { path: '/pinning/pins?status=queued,pinning,pinned,failed' },
    { path: '/v1/settings/history' },
    { path: '/v1/index/content_metadata?prefix=$bw/monitoring/silences' },
    { path: '/v1/search?q=wether&mode=text' },
    { path: '/v1/search?q=wether&mode=semantic' },
    { path: '/v1/search/vector', body: { vector: [1, 2, 3], collection: 'own' } },
    { path: '/v1/graph/neighbors?node=a' },
    { path: '/v1/index/content_metadata?prefix=$bw/pinning/', token: String(made.admin.token) },
    { path: '/v1/api-tokens', token: String(made.admin.token) },
    { path: '/v1/pins', token: String(made.revoked.token), status: 401 },
    { path: '/v1/tokens', token: own, inBackup: false },
    { path: '/v1/locks', inBackup: false },
    { path: '/v1/audit?limit=12', token: own, inBackup: false },
    { path: '/v1/events?after=0&limit=5', inBackup: false },
    { path: `${history}&${range}`, inBackup: false },
    { path: `/v1/content/${made.cid}/sheep.txt` },
    { path: `/v1/content/${made.requested}` },
    { path: '/v1/search?q=pasture&mode=text' },
    { path: '/v1/public' },
    { path: `/v1/content/${made.notice}` },
    { path: '/v1/names/site/history' },
    { path: '/v1/content/@site/index.html' },
    { path: '/v1/content/@site/large.bin' },
    // A restore can't open the IPNS keys, which the cluster's CA has sealed.
    { path: '/v1/names', without: 'ipns' },
    { path: '/v1/names', inBackup: false },
    { path: '/v1/names/site/key', token: String(made.admin.token), inBackup: false },
    { path: '/v1/names/barn/history' },
    { path: '/v1/content/@barn/hay.txt' },
    ...made.ofEdits,
    ...ofFederation,
  ];
  const exchanges: Exchange[] = [];
  for (const { without, ...one } of asked) {
    const request = { token, inBackup: true, ...one };
    const { status, answer } = await send(cluster, request);
    if (status !== (request.status ?? 200))
      throw new Error(`${one.path}: ${JSON.stringify(answer)}`);
    exchanges.push({ ...request, status, answer: stored(answer, without) });
  }
  return exchanges;
}

/** The status names the last backup and its target. */
async function exchangeOfLastBackup(cluster: DaemonCluster): Promise<Exchange> {
  const request = { path: '/status', token: cluster.token(name), inBackup: false };
  const { status, answer } = await send(cluster, request);
  const { snapshot, targetId, at } = (answer as { backup: Fields }).backup;
  return { ...request, status, answer: { backup: { snapshot, targetId, at } } };
}

/** With the engine `ipfs-cluster`, the agent's own pins in kubo are holds that end by themselves. */
async function lastingKuboPins(cluster: DaemonCluster, engine: Engine): Promise<string[]> {
  const pins = await userOf(cluster).kuboPins(name);
  return engine === 'ipfs-cluster' ? pins.filter((pin) => !pin.includes('bellwether:')) : pins;
}

async function recordTarget(
  cluster: DaemonCluster,
  run: (...args: string[]) => Promise<string>,
  archive: string,
): Promise<NonNullable<Recording['target']>> {
  const passphrase = 'a recorded pass phrase';
  const keyFile = join(cluster.dir, 'target.key');
  writeFileSync(keyFile, passphrase, { mode: 0o600 });
  const target = join(cluster.dir, 'target');
  const made = await run('backup', '--to', target, '--key-file', keyFile, '--json');
  pack(target, archive);
  return { passphrase, snapshot: JSON.parse(made).snapshot };
}

/** Records the agent of this checkout, or another program, into `dir`. */
export async function recordAgent(dir: string, engine: Engine, program?: string): Promise<void> {
  mkdirSync(dir, { recursive: true });
  const cluster = await createLoneMaster({
    engine,
    hasGateway: true,
    hasS3: true,
    programOf: () => program,
  });
  const { data } = cluster.node(name);
  const env = { XDG_CACHE_HOME: join(cluster.dir, 'cache') };
  async function run(...args: string[]): Promise<string> {
    const ended = await runCommand(program ?? cluster.program, [...args, '--data', data], { env });
    if (ended.exit !== 0) throw new Error(`${args.join(' ')}: ${ended.out}${ended.err}`);
    return ended.out;
  }
  try {
    await run('init', '--name', name);
    cluster.start(name);
    await cluster.leader();
    await cluster.runs(name, 'ipfs');
    const shared = engine === 'ipfs-cluster' ? await fillFederation(cluster, run) : null;
    const made = await fill(cluster, run);
    const exchanges = await exchangesOf(cluster, made, shared?.asked ?? []);
    const kuboPins = await lastingKuboPins(cluster, engine);
    await run('backup', join(dir, 'cluster.backup'), '--with-blocks');
    const target = await recordTarget(cluster, run, join(dir, 'target.tar.gz'));
    exchanges.push(await exchangeOfLastBackup(cluster));
    await cluster.signal(name, 'SIGTERM');
    packData(cluster, name, join(dir, 'data.tar.gz'));
    const recording: Recording = {
      engine,
      endedAtMs: Date.now(),
      kuboPins,
      exchanges,
      buckets: made.buckets,
      target,
      ...(shared && { federation: shared.federation }),
    };
    writeFileSync(join(dir, 'answers.json'), `${JSON.stringify(recording, null, 1)}\n`);
  } finally {
    await cluster.end();
  }
}
