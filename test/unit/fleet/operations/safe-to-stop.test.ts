/** Who gets the turn to stop, and for how long: by the clock of whoever judges it. */
import { expect, test } from 'vitest';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { type SafetyQuestion, safetyAnswerSchema } from '#base/wire/fleet/operation-message.ts';
import type { StopReservationRow } from '#cluster/catalog/fleet/query-operations.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import type { WriteFacts } from '#cluster/prediction/writes.ts';
import {
  createReservationClock,
  createSafety,
  type SafetyDeps,
} from '#fleet/operations/safe-to-stop.ts';
import { paceOf } from '../../cluster/membership/proposal-limiter.ts';
import { factsOf } from '../../cluster/prediction/given-facts.ts';

test('a turn counts from when it was first seen, for its time and a grace', () => {
  let nowMs = 5000;
  const turns = createReservationClock(() => nowMs, 100);
  const turn = { peer: 'p1', version: 7, forMs: 1000 };
  expect(turns.inForce(null)).toBeNull();
  expect(turns.inForce(turn)).toBe(turn);
  nowMs += 1099;
  expect(turns.inForce(turn)).toBe(turn);
  nowMs += 1;
  expect(turns.inForce(turn)).toBeNull();
  // A turn that replaces it begins anew, and so does every turn for another leader.
  const next = { ...turn, version: 9 };
  expect(turns.inForce(next)).toBe(next);
  expect(createReservationClock(() => nowMs, 100).inForce(turn)).toBe(turn);
});

interface Cluster {
  readonly facts: Facts;
  readonly writes?: WriteFacts;
  /** An edit lands on the asking node alone, just before its reservation. */
  readonly isEdited?: boolean;
  readonly reservation?: StopReservationRow | null;
}

/** A leader, alone in voting unless told otherwise, asked by the others. */
function leader(cluster: Partial<Cluster> = {}) {
  const { facts = factsOf(['m1']), isEdited = false } = cluster;
  const { reservation = null } = cluster;
  const { pace, pass } = paceOf();
  const proposed: string[] = [];
  let answer = async (_from: string, body: Uint8Array) => body;
  const members = ['m1', 'x1', 'x2', 'l1'].map((peerId) => ({ peerId, votes: peerId !== 'l1' }));
  const node = {
    self: 'm1',
    directory: {
      certificateOf: (peer: string) => members.find(({ peerId }) => peerId === peer),
      nameOf: (peer: string) => peer,
    },
    replica: {
      mayAct: () => ({}),
      status: () => ({
        term: 1,
        configuration: { members, ...facts.halves },
      }),
    },
    peers: {
      pace,
      serve: (_name: string, _need: string, served: typeof answer) => {
        answer = served;
      },
    },
  };
  createSafety({
    node: node as unknown as Node,
    nowMs: () => 0,
    reservation: async () => reservation,
    facts: () => facts,
    writes: async () => cluster.writes,
    appliedIndex: () => 0,
    sealStop: async () => isEdited,
    holding: async (peer) => {
      const held = isEdited ? proposed.map(() => ({ pins: 1, min: 1, holders: [peer] })) : [];
      return { peer, held, allocated: 0 };
    },
    propose: async (command) => {
      proposed.push('peer' in command ? String(command.peer) : '');
      return { ok: true, index: 1, version: 1, value: null };
    },
  } as Partial<SafetyDeps> as SafetyDeps);
  const ask = async (peer: string, reserveMs?: number, more: Partial<SafetyQuestion> = {}) => {
    const body = await answer(peer, encodeNodeMessage({ peer, reserveMs, ...more }));
    return decodeNodeMessage('safety answer', safetyAnswerSchema, body);
  };
  return { proposed, ask, reserve: (peer: string) => ask(peer, 1000), pass };
}

test('a voter that does not count may stop, but no other may stop beside it', async () => {
  const { ask } = leader({ facts: factsOf(['m1', 'x1', 'x2'], { x2: { vote: 'none' } }) });
  expect((await ask('x1')).reasons).toMatchObject([{ code: 'quorum' }]);
  expect((await ask('x2')).reasons).toEqual([]);
});

test('a leecher may stop without a turn, so it can’t take it from the others', async () => {
  const { proposed, reserve } = leader();
  expect(await reserve('l1')).toMatchObject({ acting: true, reserved: true, reasons: [] });
  expect(proposed).toEqual([]);
});

test('a leecher takes the reservation for a turn only if it will have that released', async () => {
  const { proposed, ask } = leader();
  expect(await ask('l1', 1000, { turnOnly: true })).toMatchObject({ reserved: true });
  expect(proposed).toEqual([]);
  await ask('l1', 1000, { turnOnly: true, releasedByLeader: true });
  expect(proposed).toEqual(['l1']);
});

test("prolonging a turn does not shorten the member's longer reservation", async () => {
  const { proposed, ask } = leader({ reservation: { peer: 'x1', version: 3, forMs: 5000 } });
  const prolonging = { turnOnly: true, prolongs: true };
  expect((await ask('x1', 1000, prolonging)).reasons).toEqual([]);
  expect((await ask('x2', 1000, prolonging)).reasons).toMatchObject([{ code: 'reserved' }]);
  expect(proposed).toEqual([]);
  await ask('x1', 5000, prolonging);
  expect(proposed).toEqual(['x1']);
});

test('a member that asks for the turn all the time fills no log, and gets it later', async () => {
  const { proposed, reserve, pass } = leader();
  for (let i = 0; i < 10; i++) expect(await reserve('x1')).toMatchObject({ reserved: true });
  await expect(reserve('x1')).rejects.toMatchObject({ code: 'overloaded' });
  expect(proposed).toHaveLength(10);
  pass(10_000);
  expect(await reserve('x1')).toMatchObject({ reserved: true });
});

test('a reserved yes also covers the edits between the answer and the reservation', async () => {
  const answer = await leader({ isEdited: true }).reserve('x1');
  expect(answer.reasons).toMatchObject([{ code: 'pins' }]);
  expect(answer.reserved).toBeFalsy();
});

test('a stop that makes writes fail gets the reservation only if that is accepted', async () => {
  const stores = ['m1', 'x1'].map((peer) => ({
    peer,
    name: peer,
    tags: {},
    state: 'takes' as const,
  }));
  const writes = { stores, demands: [{ name: null, min: 2 }] };
  const { ask, proposed } = leader({ facts: factsOf(['m1', 'x1', 'x2']), writes });
  expect((await ask('x1', 1000)).reasons).toMatchObject([{ code: 'writes' }]);
  expect(proposed).toEqual([]);
  expect(await ask('x1', 1000, { allowDowntime: true })).toMatchObject({ reserved: true });
  expect(proposed).toEqual(['x1']);
});
