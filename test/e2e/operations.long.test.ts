/**
 * People at work on a running cluster: a rolling restart that asks first, pauses that outlive every
 * process, and members that leave or are forgotten.
 */
import { expect, test } from 'vitest';
import { reportTiming } from '../timing.ts';
import { type Cluster, getJson, until } from './cluster.ts';
import { jsonOf } from './command.ts';
import { command, startCluster } from './operator.ts';
import { fetchAsOwner } from './owner.ts';
import { addFile, copiesOn, copiesWhere, pinOf } from './pins.ts';
import { compare, createWriter, readIndex } from './writer.ts';

/** The node's own answer, once it is yes. */
const mayStop = (of: Cluster, name: string) => {
  const url = `${of.node(name).url}/safe-to-stop`;
  const seen = async () => (await fetchAsOwner(url)).json();
  return until(`${name} may stop`, () => getJson(url), { deadlineMs: 60_000, seen });
};

test('of two nodes that reserve a stop at once, one wins, and its return frees the turn', async () => {
  const names = ['master-1', 'worker-1', 'worker-2'];
  const it = await startCluster(names, 3);
  for (const name of names) await mayStop(it, name);
  const ask = (name: string) => command(it, name, 'safe-to-stop', '--reserve', '5m');
  // A machine that stood still a moment ago: then all are refused.
  const asked = await until(
    'one of them may stop',
    async () => {
      const all = await Promise.all(names.map(ask));
      return all.some(({ exit }) => exit === 0) ? all : null;
    },
    { deadlineMs: 60_000 },
  );
  const [winner = ''] = names.filter((_, i) => asked[i]?.exit === 0);
  expect(asked.map(({ exit }) => exit).sort(), asked.map(({ err }) => err).join()).toEqual([
    0, 9, 9,
  ]);
  const [other = ''] = names.filter((name) => name !== winner);
  const refused = await command(it, other, 'safe-to-stop');
  expect(refused.err).toContain(`reserved: ${winner} holds the stop reservation`);
  expect((await ask(winner)).exit, 'asking again keeps the turn').toBe(0);

  // Whoever leads by then knows it, too.
  await it.signal(winner, 'SIGTERM');
  const left = names.filter((name) => name !== winner);
  await it.leader();
  for (const name of left) expect((await ask(name)).exit).toBe(9);
  const waiting = command(it, other, 'safe-to-stop', '--reserve', '--wait', '2m');
  it.start(winner);
  expect((await waiting).exit).toBe(0);
  expect((await command(it, winner, 'safe-to-stop')).exit).toBe(9);
  expect((await command(it, other, 'safe-to-stop', '--release')).exit).toBe(0);
  await mayStop(it, winner);
});

test('a rolling restart gated on safe-to-stop loses no write and stays above the quorum', async () => {
  const names = ['master-1', 'worker-1', 'worker-2'];
  const it = await startCluster(names, 3);
  const cid = await addFile(it, 'worker-1', 2, 3);
  let through = 'worker-2';
  const target = () => ({ url: it.node(through).url, token: it.token(through) });
  const writer = createWriter({ target, prefix: 'k' });
  await until('writes flow', () => (writer.acknowledged.size > 20 ? true : null), {
    deadlineMs: 30_000,
  });
  for (const name of names) {
    await mayStop(it, name);
    if (through === name) through = names.find((other) => other !== name) ?? '';
    await it.signal(name, 'SIGTERM');
    const second = names.find((other) => other !== name) ?? '';
    // While one is away no other may go; whoever leads knows it a lease later at the latest.
    const no = await until(
      `${second} may not stop`,
      async () => {
        const answer = await fetchAsOwner(`${it.node(second).url}/safe-to-stop`);
        return answer.status === 503 ? answer.json() : null;
      },
      { deadlineMs: 60_000 },
    );
    expect(no).toMatchObject({ safe: false });
    it.start(name);
    await it.leader();
  }
  await writer.stop();
  // Whoever leads answers when it has applied a write; the copy of another node follows.
  const found = await until(
    'master-1 has every acknowledged write',
    async () => {
      const result = compare(writer.acknowledged, await readIndex(it.node('master-1').url, 'k'));
      return result.lost.length === 0 ? result : null;
    },
    { deadlineMs: 60_000 },
  );
  expect(found.doubled).toEqual([]);
  await copiesWhere(it, cid, 'two or more', (on) => on.length >= 2);
  console.info(`rolling restart: ${writer.acknowledged.size} writes, gap ${writer.gapMsMax()} ms`);
  reportTiming('rolling restart: longest write gap', writer.gapMsMax());
});

test("every node reports a failed election, from its candidates' ballots", async () => {
  const it = await startCluster(['master-1', 'worker-1', 'worker-2'], 3);
  await it.leads('master-1');
  const before = await it.status('worker-1');
  const term = (before?.election.term ?? 0) + 1;
  const peerOf = (name: string): string | undefined =>
    before?.members.find((member) => member.name === name)?.peerId;
  type Reported = {
    election: { agrees: boolean } | null;
    attempts: { ballot: { candidate: string; won: boolean }; agrees: boolean }[];
    unheard: string[];
  };
  const told = async (by: string): Promise<Reported | null> => {
    const answer = await command(it, by, 'why', 'election', String(term));
    return answer.exit === 0 ? jsonOf<Reported>(answer) : null;
  };
  // The leader last: otherwise the two that stay could elect one before the second is killed.
  for (const name of ['worker-2', 'master-1']) await it.signal(name, 'SIGKILL');
  const alone = await until(
    'worker-1 has tried in vain and says so',
    async () => {
      const found = await told('worker-1');
      return found !== null && found.attempts.length > 0 ? found : null;
    },
    { deadlineMs: 60_000, everyMs: 300 },
  );
  expect(alone.election).toBeNull();
  expect(alone.attempts[0]).toMatchObject({
    ballot: { candidate: peerOf('worker-1'), won: false },
    agrees: true,
  });
  expect([...alone.unheard].sort()).toEqual([peerOf('master-1'), peerOf('worker-2')].sort());
  it.startAll();
  await it.leader();
  const later = await until(
    'worker-2 tells what worker-1 remembers',
    async () => {
      const found = await told('worker-2');
      return found !== null && found.unheard.length === 0 ? found : null;
    },
    { deadlineMs: 60_000, everyMs: 300, seen: () => told('worker-2') },
  );
  const candidates = later.attempts.map(({ ballot }) => ballot.candidate);
  expect(candidates).toContain(peerOf('worker-1'));
});

test('a pause survives the restart of everybody, and any node ends it', async () => {
  const names = ['master-1', 'worker-1', 'worker-2'];
  const it = await startCluster(names, 3);
  const cid = await addFile(it, 'worker-1', 1, 1);
  const isPlaced = async () => (await pinOf(it, 'worker-1', cid))?.allocations.length === 1 || null;
  await until('it has its holder', isPlaced, { deadlineMs: 60_000 });
  const paused = await command(it, 'worker-1', 'pause', '--reason', 'racks', '--for', '2h');
  expect(paused.exit, paused.err).toBe(0);
  expect((await command(it, 'worker-1', 'pin', 'add', cid, '--min', '2')).exit).toBe(0);
  await it.signal('master-1', 'SIGKILL');
  await it.leader();
  for (const name of ['worker-1', 'worker-2']) await it.signal(name, 'SIGKILL');
  it.startAll();
  await it.leader();
  type Paused = { paused: { reason: string } | null };
  const seen = await until(
    'the pause is known again',
    async () => (await getJson<Paused>(`${it.node('worker-2').url}/status`))?.paused ?? null,
    { deadlineMs: 30_000 },
  );
  expect(seen.reason).toBe('racks');
  // The plan has been round with full reports, and no further copy was allocated.
  await until(
    'the leader plans',
    async () => ((await it.status('master-1'))?.replication?.pins === 1 ? true : null),
    { deadlineMs: 60_000 },
  );
  expect((await pinOf(it, 'worker-2', cid))?.allocations).toHaveLength(1);
  expect((await command(it, 'worker-2', 'resume')).exit).toBe(0);
  await until(
    'what was held up is done',
    async () => (copiesOn(await pinOf(it, 'worker-2', cid)).length >= 2 ? true : null),
    { deadlineMs: 60_000, seen: () => pinOf(it, 'worker-2', cid) },
  );
});

test('left, failed and forgotten are three different things', async () => {
  const it = await startCluster(['master-1', 'worker-1', 'worker-2', 'worker-3'], 3);
  type Departed = { departed: { name: string; state: string }[] };
  const departed = async (): Promise<string[]> => {
    const page = await getJson<Departed>(`${it.node('master-1').url}/status`);
    return (page?.departed ?? []).map(({ name, state }) => `${name} ${state}`);
  };
  expect((await command(it, 'worker-1', 'forget', 'worker-3')).exit).toBe(4);
  await it.signal('worker-3', 'SIGKILL');
  await until(
    'it has failed',
    async () => {
      const page = await it.status('worker-1');
      return page?.members.find(({ name }) => name === 'worker-3')?.state === 'failed' || null;
    },
    { deadlineMs: 60_000 },
  );
  const forgotten = await command(it, 'worker-1', 'forget', 'worker-3');
  expect(forgotten.exit, forgotten.err).toBe(0);
  const tells = (wanted: string) => {
    const ask = async () => ((await departed()).join() === wanted ? true : null);
    return until(`departed: ${wanted}`, ask, { deadlineMs: 60_000, seen: departed });
  };
  await tells('worker-3 forgotten');

  const left = await command(it, 'worker-2', 'leave', '--drain');
  expect(left.exit, left.err).toBe(0);
  await until('its agent has ended', () => (it.node('worker-2').running() ? null : true), {
    deadlineMs: 30_000,
  });
  await tells('worker-3 forgotten,worker-2 left');

  // Both come back with their old folders: neither gets in.
  it.start('worker-2');
  it.start('worker-3');
  await until(
    'the one that left refuses to start',
    () => (it.node('worker-2').running() ? null : true),
    { deadlineMs: 30_000 },
  );
  type Ready = { unmet: string[] };
  await until(
    'the forgotten one knows that it is no member',
    async () => {
      const answer = await fetch(`${it.node('worker-3').url}/readyz`).catch(() => null);
      if (answer === null) return it.node('worker-3').running() ? null : true;
      return ((await answer.json()) as Ready).unmet.includes('member') ? true : null;
    },
    { deadlineMs: 30_000 },
  );
  const page = await it.status('master-1');
  expect(page?.members.map(({ name }) => name).sort()).toEqual(['master-1', 'worker-1']);
  expect(page?.election.voters.length).toBe(2);
});
