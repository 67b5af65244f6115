/**
 * Another authority key while everything runs and is written to: two machines are away, one comes
 * back before the old key ends and one after it, with a certificate that a stolen key improved.
 * Whoever has the disk of a master gets in neither before that end nor after it.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Claims, decodeClaims } from '#base/wire/trust/certificate.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import { openDataFolder } from '#cluster/datadir/data-folder.ts';
import { makeIdentity } from '#cluster/trust/bootstrap.ts';
import { claimsFor, signCertificate, writeCredentials } from '#cluster/trust/credentials.ts';
import { type Cluster, createCluster, freePorts, getJson, until } from './cluster.ts';
import { type Ended, jsonOf, runCommand } from './command.ts';
import { compare, createWriter, readIndex, type Writer } from './writer.ts';

interface Report {
  readonly authorities: readonly { fingerprint: string; state: string }[];
  readonly members: readonly { name: string; authority: string | null; followed: boolean }[];
  readonly statementsIgnored: number;
}

let cluster: Cluster;
let writer: Writer;
let stolen: AuthorityPair;
let clusterId = '';
let oldKey = '';
/** The one that signs. */
let key = '';

const fileOf = (name: string, file: string): string =>
  readFileSync(join(cluster.node(name).data, file), 'utf8');
const claimsOf = (name: string): Claims =>
  decodeClaims(Buffer.from(fileOf(name, 'certificate.jwt').split('.')[1] ?? '', 'base64url'));
const secretOf = (name: string): AuthorityPair => JSON.parse(fileOf(name, 'authority.key')).pair;

const at = (name: string): string[] => {
  const { url, data } = cluster.node(name);
  return ['--url', url, '--data', data];
};
const authority = (...args: string[]) =>
  runCommand(cluster.program, ['authority', ...args, ...at('master-2'), '--json']);
const reportAt = (name: string) => getJson<Report>(`${cluster.node(name).url}/v1/authority`);

/** The report of a node once all of these, and nobody else who is up, have followed. */
const followed = (seenBy: string, ...names: string[]): Promise<Report> =>
  until(
    `${names.join(', ')} followed, seen by ${seenBy}`,
    async () => {
      const report = await reportAt(seenBy);
      const done = (name: string) =>
        report?.members.some((one) => one.name === name && one.followed) === true;
      const signs = report?.authorities.some(
        (one) => one.fingerprint === key && one.state === 'signing',
      );
      return report && signs && names.every(done) ? report : null;
    },
    { deadlineMs: 120_000, seen: () => reportAt(seenBy) },
  );

const said = (name: string, event: string, detail: RegExp): Promise<string> =>
  until(
    `${event} ${detail} at ${name}`,
    () =>
      readFileSync(cluster.node(name).logFile, 'utf8')
        .split('\n')
        .find((line) => line.includes(`"${event}"`) && detail.test(line)) ?? null,
    { deadlineMs: 120_000 },
  );

async function token(): Promise<string> {
  const asked = ['token', 'create', '--role', 'leecher', ...at('master-1')];
  const made = await runCommand(cluster.program, asked);
  expect(made.exit, made.err).toBe(0);
  return made.out.trim();
}

function joinOnly(text: string, name: string) {
  const flags = ['--name', name, '--data', join(cluster.dir, name), '--no-start', '--json'];
  return runCommand(cluster.program, ['join', text, ...flags]);
}

const all = ['master-1', 'master-2', 'master-3', 'worker-1', 'worker-2'];
const up = ['master-1', 'master-2', 'worker-1'];
let leader = '';
let term = 0;
let tokens: string[] = [];

beforeAll(async () => {
  // Slow elections: a busy machine causes none, so one that happens is the rotation's.
  const pace = { heartbeatMs: 1000, leaseMs: 5000, electionMsMin: 6000, electionMsMax: 9000 };
  const timing = { ...pace, voterGraceMs: 600_000 };
  cluster = await createCluster({ names: [...all, 'leecher-1'], bare: ['leecher-1'], timing });
  for (const name of all) cluster.start(name);
  await cluster.voters(5);
  writer = createWriter({
    target: () => ({ url: cluster.node('worker-1').url, token: cluster.token('worker-1') }),
    prefix: 'w-',
    lanes: 2,
  });
  tokens = [await token(), await token()];
  stolen = secretOf('master-2');
  oldKey = stolen.x.slice(0, 16);
  clusterId = claimsOf('master-1').iss;
  for (const name of ['worker-2', 'master-3']) await cluster.signal(name, 'SIGTERM');
  leader = await cluster.leader(120_000);
  term = (await cluster.status(leader))?.election.term ?? 0;
});

afterAll(async () => {
  await writer?.stop();
  await cluster?.stop();
});

test('rotate reaches the running members and both masters, and waits for two others', async () => {
  const worker = await runCommand(cluster.program, ['authority', 'rotate', ...at('worker-1')]);
  expect([worker.exit, worker.err]).toEqual([6, expect.stringContaining('only masters hold')]);
  expect((await authority('retire')).exit).toBe(4);

  const done = await authority('rotate');
  expect(jsonOf(done)).toMatchObject({
    was: oldKey,
    heldBy: ['master-2', 'master-1'],
    waiting: ['master-3'],
    tokensEnded: 2,
  });
  key = jsonOf<{ fingerprint: string }>(done).fingerprint;
  const { authorities, members } = await followed('worker-1', ...up);
  expect(authorities).toEqual([
    { fingerprint: oldKey, state: 'accepted' },
    { fingerprint: expect.stringMatching(/^.{16}$/), state: 'signing' },
  ]);
  const behind = members.filter((one) => !one.followed).map(({ name }) => name);
  expect(behind.sort()).toEqual(['master-3', 'worker-2']);
  await until(
    'both masters sign with it',
    () =>
      secretOf('master-1').x === secretOf('master-2').x && secretOf('master-1').x !== stolen.x
        ? true
        : null,
    { deadlineMs: 120_000 },
  );
});

/** Starts an agent whose master's certificate the old key signed, and that has the network key. */
async function startThief(name: string): Promise<{ ended: Ended; names: string[] }> {
  const data = join(cluster.dir, name);
  mkdirSync(data);
  const folder = openDataFolder(data);
  const peerId = await makeIdentity(folder, {
    version: 1,
    state: 'joining',
    name,
    zone: null,
  });
  const subject = { peerId, name, role: 'master' as const, zone: 'z', rank: 9 };
  const claims = claimsFor(clusterId, { ...subject, workersMayLead: true }, Date.now());
  const certificate = await signCertificate(stolen, { ...claims, gen: 1000 });
  const known = { version: 1 as const, clusterId, trusted: [stolen.x] };
  await writeCredentials(data, { authority: known, certificate, secret: stolen });
  writeFileSync(join(data, 'network.key'), fileOf('master-1', 'network.key'));
  const place = await getJson<{ addresses: string[] }>(
    `${cluster.node('master-1').url}/v1/members/master-1`,
  );
  const peers = place?.addresses ?? [];
  await folder.writeNode({ version: 1, state: 'enrolled', name, clusterId, peers });
  folder.release();
  const [http = 0, mesh = 0] = await freePorts(2);
  const ports = ['--http-port', String(http), '--mesh-host', '127.0.0.1'];
  const agent = ['agent', '--data', data, ...ports, '--mesh-port', String(mesh)];
  const ended = await runCommand(cluster.program, agent);
  const names = (await cluster.status('master-1'))?.members.map((member) => member.name) ?? [];
  return { ended, names };
}

test('the old key admits no new members, by certificate or token', async () => {
  const { ended, names } = await startThief('thief-early');
  expect([ended.exit, ended.err]).toEqual([6, expect.stringContaining('admits no new members')]);
  expect(names.sort()).toEqual([...all].sort());
  const joined = await joinOnly(tokens[0] ?? '', 'l-during');
  expect([joined.exit, joined.out]).toEqual([6, expect.stringContaining('authority-retired')]);
});

test('a member that was away follows', async () => {
  cluster.start('worker-2');
  await followed('master-1', ...up, 'worker-2');
  await followed('worker-2', ...up, 'worker-2');
});

test('retire names the members that have not followed, and goes on with force', async () => {
  await followed('master-2', ...up, 'worker-2');
  const refused = await authority('retire');
  expect([refused.exit, refused.out]).toEqual([4, expect.stringContaining('master-3')]);
  expect(refused.out).not.toContain('worker-2');
  const done = await authority('retire', '--force');
  expect(jsonOf(done)).toMatchObject({ retired: [oldKey], behind: ['master-3'] });
  await until(
    'worker-1 knows',
    async () => ((await reportAt('worker-1'))?.authorities[0]?.state === 'retired' ? true : null),
    { deadlineMs: 120_000 },
  );
});

test('the old key certifies no member, and old tokens are refused', async () => {
  const late = await joinOnly(tokens[1] ?? '', 'l-late');
  expect([late.exit, late.out]).toEqual([6, expect.stringMatching(/token-wrong.*was retired/)]);

  const { ended, names } = await startThief('thief-late');
  expect([ended.exit, ended.err]).toEqual([6, expect.stringContaining('is retired')]);
  await said('master-1', 'peer-refused', /authority-retired/);
  expect(names.sort()).toEqual([...all].sort());
});

test("a member that missed it all returns with the log's rights, not its certificate's", async () => {
  const before = claimsOf('master-3');
  const better = { ...before, rank: 3999, zone: 'stolen', gen: 999, iat: before.iat + 3600 };
  const { data } = cluster.node('master-3');
  writeFileSync(join(data, 'certificate.jwt'), `${await signCertificate(stolen, better)}\n`);
  cluster.start('master-3');
  const { statementsIgnored } = await followed('master-1', ...all);
  expect(statementsIgnored).toBe(0);
  await followed('master-3', ...all);
  // It has the secret again, and its folder holds what counts; that is written after it counts.
  const { x } = secretOf('master-1');
  await until(
    'the key and a new certificate in the folder of master-3',
    () => {
      const { trusted } = JSON.parse(fileOf('master-3', 'authority.json'));
      const renewed = claimsOf('master-3').gen !== better.gen;
      return renewed && secretOf('master-3').x === x && trusted.join() === x ? true : null;
    },
    { deadlineMs: 120_000, seen: async () => claimsOf('master-3') },
  );
  const { rank, zone, gen } = before;
  expect(claimsOf('master-3')).toMatchObject({ rank, zone, gen });
});

test('of two rotations at once, both apply in turn, or the later one is refused', async () => {
  const rotate = (name: string) =>
    runCommand(cluster.program, ['authority', 'rotate', ...at(name), '--json']);
  const ended = await Promise.all([rotate('master-1'), rotate('master-3')]);
  const exits = ended.map(({ exit }) => exit).sort();
  // 9: the other one was too busy to take the secret, so nothing was changed; asking again helps.
  expect([0, 4, 9].map((late) => [0, late])).toContainEqual(exits);
  const made = ended
    .filter(({ exit }) => exit === 0)
    .map((one) => jsonOf<{ fingerprint: string; was: string }>(one));
  // Of two, the one that nobody follows.
  key = made.find((one) => made.every(({ was }) => was !== one.fingerprint))?.fingerprint ?? '';
  await followed('worker-1', ...all);
  const { authorities } = await followed('master-2', ...all);
  const done = exits.filter((exit) => exit === 0).length;
  expect(authorities.map(({ state }) => state)).toEqual(
    ['retired', 'accepted', 'accepted', 'signing'].slice(done === 2 ? 0 : 1).with(0, 'retired'),
  );
});

test('a machine that joins after a retirement knows the same authorities as a master', async () => {
  const { data } = cluster.node('leecher-1');
  const flags = ['--name', 'leecher-1', '--data', data, '--no-start', '--json'];
  const joined = await runCommand(cluster.program, ['join', await token(), ...flags]);
  expect(joined, joined.err).toMatchObject({ exit: 0 });
  cluster.start('leecher-1');
  await followed('leecher-1', ...all, 'leecher-1');
  // What it was told on joining goes without the first key; the log brings that, and what came
  // to nothing there.
  const read = await until(
    'leecher-1 has read the log as master-1 has',
    async () => {
      const [own, master] = await Promise.all([reportAt('leecher-1'), reportAt('master-1')]);
      if (own === null || own.authorities[0]?.fingerprint !== oldKey) return null;
      return own.statementsIgnored === master?.statementsIgnored ? { own, master } : null;
    },
    {
      deadlineMs: 90_000,
      seen: () => Promise.all([reportAt('leecher-1'), reportAt('master-1')]),
    },
  );
  expect(read.own.authorities).toEqual(read.master.authorities);
  expect(read.own.authorities[0]?.state).toBe('retired');
});

test('a revoked member is refused on both sides, without a lost write or an election', async () => {
  const revoke = ['revoke', 'worker-2', ...at(leader === 'master-1' ? 'master-2' : 'master-1')];
  const done = await runCommand(cluster.program, [...revoke, '--json']);
  expect(done, done.err).toMatchObject({ exit: 0 });
  await said('master-1', 'peer-refused', /certificate-revoked/);
  await cluster.signal('worker-2', 'SIGTERM');
  cluster.start('worker-2');
  await said('worker-2', 'hello-failed', /certificate-revoked/);
  await cluster.signal('worker-2', 'SIGKILL');

  expect(await cluster.leader(120_000)).toBe(leader);
  expect((await cluster.status(leader))?.election.term).toBe(term);
  await writer.stop();
  const found = await readIndex(cluster.node(leader).url, 'w-');
  const { acknowledged, lost, doubled } = compare(writer.acknowledged, found);
  expect(acknowledged).toBeGreaterThan(100);
  expect([lost, doubled]).toEqual([[], []]);
});
