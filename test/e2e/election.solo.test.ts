/**
 * Five real agents: they come up to one leader, survive losing it, survive losing all, and the
 * leecher never leads.
 */
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { reportTiming } from '../timing.ts';
import { type Cluster, createCluster, getJson, until } from './cluster.ts';
import { compare, createWriter, readIndex } from './writer.ts';

const five = ['master-1', 'master-2', 'worker-1', 'worker-2', 'leecher-1'];
let cluster: Cluster | null = null;
/** Each test writes keys of its own. */
let prefix = '';

beforeEach(() => {
  prefix = `${randomUUID()}-`;
});

/** A test that has passed with all five running leaves its cluster to the next one. */
afterEach(async ({ task }) => {
  if (task.result?.state === 'pass' && cluster?.nodes.every((node) => node.running())) return;
  await cluster?.stop();
  cluster = null;
});
afterAll(() => cluster?.stop());

async function startFive(): Promise<Cluster> {
  const timing = { holdMs: 2000, takeoverCooldownMs: 2000, voterGraceMs: 3000 };
  cluster ??= await createCluster({ names: five, timing });
  cluster.startAll();
  await cluster.leader();
  await allMembers(cluster);
  return cluster;
}

/** Everybody is in, three vote, both masters are of them, a master leads, and one may be lost. */
async function allMembers(of: Cluster): Promise<void> {
  await until(
    'all five are members, three vote, both masters with them',
    async () => {
      const page = await of.status('worker-1');
      const voters = page?.election.voters.map((voter) => voter.name) ?? [];
      const masters = voters.filter((name) => name.startsWith('master-'));
      const settled = voters.length === 3 && masters.length === 2;
      return page?.members.length === 5 && settled ? page : null;
    },
    { deadlineMs: 60_000, seen: () => of.status('worker-1') },
  );
  await of.voters(3);
}

const otherMaster = (name: string): string => (name === 'master-1' ? 'master-2' : 'master-1');

/** The master that leads: on a busy machine a worker may have been faster, and gives way. */
function masterLeads(of: Cluster): Promise<string> {
  const ask = async () => {
    const leader = await of.leader();
    return leader.startsWith('master-') ? leader : null;
  };
  return until('a master leads', ask, { deadlineMs: 240_000 });
}

/** The node's copy has every acknowledged key, at the version that was acknowledged. */
async function sameOn(of: Cluster, name: string, acknowledged: ReadonlyMap<string, number>) {
  return until(
    `${name} has every acknowledged write`,
    async () => {
      const result = compare(acknowledged, await readIndex(of.node(name).url, prefix));
      return result.lost.length === 0 ? result : null;
    },
    { deadlineMs: 30_000 },
  );
}

describe('a cluster of five', () => {
  test('elects a master, fails over to the other, and the leecher reads the same', async () => {
    const it = await startFive();
    const leader = await masterLeads(it);
    const target = { url: it.node('worker-1').url, token: it.token('worker-1') };
    const writer = createWriter({ target: () => target, prefix });
    await until('writes flow', () => (writer.acknowledged.size > 20 ? true : null), {
      deadlineMs: 30_000,
    });
    await it.signal(leader, 'SIGKILL');
    const killedMs = performance.now();
    const before = writer.acknowledged.size;
    await it.leads(otherMaster(leader));
    await until('writes flow again', () => (writer.acknowledged.size > before + 20 ? true : null), {
      deadlineMs: 30_000,
    });
    await writer.stop();
    const first = writer.atMs.find((atMs) => atMs > killedMs) ?? Number.POSITIVE_INFINITY;
    reportTiming('election: first write after kill -9 of the leader', first - killedMs);
    for (const name of five.filter((one) => one !== leader)) {
      const result = await sameOn(it, name, writer.acknowledged);
      expect(result).toMatchObject({ lost: [], doubled: [] });
    }
    const leecher = await it.status('leecher-1');
    expect(leecher?.election.state).toBe('learner');
    expect(leecher?.node.cannotLeadReason).not.toBeNull();
  });

  test('a worker leads when no master can, and a master that returns gets the lead back', async () => {
    const it = await startFive();
    const votes = (name: string) => async () => {
      const page = await it.status('worker-1');
      const voters = page?.election.voters.map((voter) => voter.name) ?? [name];
      return voters.includes(name) ? null : page;
    };
    await it.signal('master-1', 'SIGKILL');
    await it.leads('master-2');
    await until('master-1 votes no more', votes('master-1'), { deadlineMs: 60_000 });
    await it.voters(3);
    await it.signal('master-2', 'SIGKILL');
    expect(await it.leader()).toMatch(/^worker-/);
    const target = { url: it.node('worker-1').url, token: it.token('worker-1') };
    const writer = createWriter({ target: () => target, prefix });
    it.start('master-1');
    await it.leads('master-1');
    await writer.stop();
    expect(await sameOn(it, 'master-1', writer.acknowledged)).toMatchObject({ doubled: [] });
  });

  // These three share one cluster.
  test('a leader that was stopped for three leases does not act when it wakes', async () => {
    const it = await startFive();
    const target = { url: it.node('worker-1').url, token: it.token('worker-1') };
    const writer = createWriter({ target: () => target, prefix });
    await until('writes flow', () => (writer.acknowledged.size > 20 ? true : null), {
      deadlineMs: 30_000,
    });
    const leader = await masterLeads(it);
    const others = five.slice(0, 4).filter((name) => name !== leader);
    await it.signal(leader, 'SIGSTOP');
    const stoppedMs = performance.now();
    const next = await until(
      'another one acts',
      async () => {
        const pages = await Promise.all(others.map(it.status));
        return pages.find((page) => page?.election.acting) ?? null;
      },
      { deadlineMs: 60_000 },
    );
    await until('three leases are over', () => performance.now() - stoppedMs > 1500 || null, {
      deadlineMs: 60_000,
    });
    const term = next.election.term;
    await it.signal(leader, 'SIGCONT');
    // From its first word on it must not act in the old term.
    await until(
      'the old leader follows',
      async () => {
        const acting = await getJson<{ term: number }>(`${it.node(leader).url}/leader`);
        if (acting !== null) expect(acting.term).toBeGreaterThan(term - 1);
        const page = await it.status(leader);
        return page !== null && page.election.term >= term ? page : null;
      },
      { deadlineMs: 60_000, everyMs: 5 },
    );
    await it.leader();
    await writer.stop();
    for (const name of ['master-1', 'master-2', 'worker-1', 'worker-2'])
      expect(await sameOn(it, name, writer.acknowledged)).toMatchObject({ lost: [], doubled: [] });
  });

  test('kill -9 of all five, then start: same cluster, nothing acknowledged lost', async () => {
    const it = await startFive();
    const target = { url: it.node('worker-2').url, token: it.token('worker-2') };
    const writer = createWriter({ target: () => target, prefix });
    await until('writes flow', () => (writer.acknowledged.size > 50 ? true : null), {
      deadlineMs: 30_000,
    });
    const before = await it.status('master-1');
    await Promise.all(five.map((name) => it.signal(name, 'SIGKILL')));
    const stopped = writer.stop();
    it.startAll();
    await stopped;
    await masterLeads(it);
    for (const name of five) {
      const page = await it.status(name);
      expect(page?.cluster).toEqual(before?.cluster);
      expect(page?.members.map((member) => member.name).sort()).toEqual([...five].sort());
      const result = await sameOn(it, name, writer.acknowledged);
      expect(result).toMatchObject({ lost: [], doubled: [] });
    }
  });

  test('SIGTERM hands the lead over; nobody waits for an election', async () => {
    const it = await startFive();
    const target = { url: it.node('worker-1').url, token: it.token('worker-1') };
    const writer = createWriter({ target: () => target, prefix });
    await until('writes flow', () => (writer.acknowledged.size > 20 ? true : null), {
      deadlineMs: 30_000,
    });
    const leader = await masterLeads(it);
    await it.signal(leader, 'SIGTERM');
    await it.leads(otherMaster(leader));
    const after = writer.acknowledged.size;
    await until('writes flow again', () => (writer.acknowledged.size > after + 20 ? true : null), {
      deadlineMs: 30_000,
    });
    await writer.stop();
    expect(await sameOn(it, 'worker-2', writer.acknowledged)).toMatchObject({ doubled: [] });
    // A stop is not a leave.
    const page = await it.status(otherMaster(leader));
    expect(page?.members).toHaveLength(5);
  });
});
