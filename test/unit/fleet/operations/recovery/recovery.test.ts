/** Whether a majority is lost: by who answers now, and who of them can vote. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Pause } from '#cluster/catalog/fleet/query-operations.ts';
import { createRecovery, type RecoveryDeps } from '#fleet/operations/recovery/recovery.ts';

/**
 * Three voters: this one (`a`), `b`, and `c`, which is gone; `words`: why somebody can't vote;
 * `leads`: who may lead; `pause`: what the catalog says of one.
 */
function recoveryOf(
  words: Readonly<Record<string, string>> = {},
  leads = ['a', 'b', 'c'],
  pause: Pause | null = null,
) {
  const voters = ['a', 'b', 'c'];
  const members = voters.map((peerId) => ({ peerId, leads: leads.includes(peerId) }));
  const node = {
    self: 'a',
    member: { epochNumber: 2, epoch: 'e' },
    certificate: () => ({ name: 'a', role: 'master', votes: true, leads: true }),
    directory: { nameOf: (peer: string) => peer, infoOf: () => ({}) },
    replica: {
      status: () => ({
        configuration: { members, voters, outgoing: null },
        lastIndex: 9,
        commitIndex: 8,
      }),
    },
    greet: async (peer: string) => {
      if (peer === 'c') throw new AgentError('unavailable', 'nobody is there');
    },
    stores: { catalog: { query: async () => ({ value: { pins: [], next: null, pause } }) } },
  };
  const deps = {
    node: () => node,
    clock: { wallMs: () => 1000 },
    view: () => ({ whyMute: (peer: string) => words[peer] ?? null }),
    onNewEpoch: () => undefined,
  };
  return createRecovery(deps as unknown as RecoveryDeps);
}

test('a majority that answers can decide: nothing is recovered', async () => {
  const recovery = recoveryOf();
  expect(await recovery.plan()).toMatchObject({
    quorum: true,
    lostMembers: ['c'],
    voters: [
      { name: 'a', answers: true, error: null },
      { name: 'b', answers: true, error: null },
      { name: 'c', answers: false, error: 'nobody is there' },
    ],
  });
  await expect(recovery.forceNewEpoch(2)).rejects.toThrow('a, b answer, a majority of the voters');
});

test("a voter that answers but can't vote does not count for a majority", async () => {
  const recovery = recoveryOf({ b: 'store-not-writable' });
  const { quorum, lostMembers, voters } = await recovery.plan();
  expect([quorum, lostMembers]).toEqual([false, ['c']]);
  expect(voters[1]).toMatchObject({ answers: true, error: "can't vote: its disk refuses writes" });
  expect(await recovery.forceNewEpoch(2)).toMatchObject({ epoch: 3 });
});

test('a node that can not vote itself begins no epoch', async () => {
  const recovery = recoveryOf({ a: 'store-failed' });
  expect(await recovery.plan()).toMatchObject({ quorum: false });
  const forced = recovery.forceNewEpoch(2);
  await expect(forced).rejects.toThrow("a can't vote itself (its disk refuses writes): recover");
});

test('a new epoch is allowed if identity clashes have stopped the voters', async () => {
  const recovery = recoveryOf({ a: 'identity-clash', b: 'identity-clash' });
  const { quorum, warnings } = await recovery.plan();
  expect([quorum, warnings.at(-1)]).toEqual([false, expect.stringContaining('off all copies')]);
  expect(await recovery.forceNewEpoch(2)).toMatchObject({ epoch: 3 });
  expect((await recoveryOf({ b: 'identity-clash' }).plan()).warnings.join()).not.toContain(
    'copies',
  );
});

test('a majority of which nobody may lead decides nothing', async () => {
  const recovery = recoveryOf({}, ['c']);
  expect(await recovery.plan()).toMatchObject({ quorum: false });
  expect(await recovery.forceNewEpoch(2)).toMatchObject({ epoch: 3 });
});

test('a pause in force is among the warnings, with the way to end it', async () => {
  const pause = { owner: 'ann', reason: 'moving racks', sinceMs: 1, expiresAtMs: null };
  const pausesIn = async (found: Pause | null) => {
    const { warnings } = await recoveryOf({ b: 'store-failed' }, undefined, found).plan();
    return warnings.filter((text) => text.includes('paused'));
  };
  expect(await pausesIn(pause)).toEqual([
    expect.stringMatching(/^ann paused the cluster \(moving racks\), and .*`bellwether resume`/),
  ]);
  const [ending] = await pausesIn({ ...pause, reason: '', expiresAtMs: 1001 });
  expect(ending).toContain('ann paused the cluster until 1970-01-01T00:00:01.001Z, and');
  expect(await pausesIn({ ...pause, expiresAtMs: 1000 })).toEqual([]);
  expect(await pausesIn(null)).toEqual([]);
});
