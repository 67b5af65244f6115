/** Turns in a cluster whose leader, or whose other members, run a release up to 0.6. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createOlderLock, type LockNode } from '../../../../src/fleet/legacy/older-lock.ts';
import { serveOlderTurns } from '../../../../src/fleet/legacy/older-turns.ts';
import type { Node } from '../../../../src/node/node.ts';
import type { RequestHandler } from '../../../../src/node/trust/api.ts';
import {
  type RestartLockRequest,
  restartTurnAnswerSchema,
  restartTurnSchema,
} from '../../../../src/wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../../../src/wire/node-message.ts';
import { createTurnFleet } from '../turn-fleet.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const planned = { reason: 'a test' };

function withNewLeader() {
  const fleet = createTurnFleet();
  let answer: RequestHandler = () => expect.unreachable();
  const serve = (_name: string, _need: string, served: RequestHandler): void => {
    answer = served;
  };
  const node = { peers: { serve }, replica: { mayAct: () => ({}) } } as unknown as Node;
  serveOlderTurns(node, fleet.depsOf('leader'));
  async function ask(peer: string, step: RestartLockRequest['step']): Promise<boolean> {
    const body = await answer(peer, encodeNodeMessage({ step }));
    return decodeNodeMessage('answer', restartTurnAnswerSchema, body).given;
  }
  return { fleet, ask };
}

test('an older member waits for the stop reservation, and holds it until it is done', async () => {
  const { fleet, ask } = withNewLeader();
  fleet.holder = 'new';
  expect(await ask('old', 'wanted')).toBe(false);
  fleet.holder = null;
  expect([await ask('old', 'wanted'), await ask('other', 'wanted')]).toEqual([true, false]);
  for (let round = 0; round < 20; round++) {
    await pass(2000);
    expect(await ask('old', 'begun')).toBe(true);
  }
  await ask('other', 'done');
  await expect(fleet.machine('new').restarts.inTurn('ipfs', planned)).rejects.toThrow('old holds');
  await ask('old', 'done');
  await pass(1000);
  expect(fleet.holder).toBeNull();
});

test('an older member that goes silent loses its turn', async () => {
  const { fleet, ask } = withNewLeader();
  await ask('old', 'wanted');
  await pass(11_000);
  expect(fleet.holder).toBe('old');
  await pass(2000);
  expect(await ask('other', 'wanted')).toBe(true);
});

function withLeaderOf(version: string) {
  const leader = { gives: false, steps: [] as string[] };
  async function request(_to: string, _name: string, body: Uint8Array): Promise<Uint8Array> {
    leader.steps.push(decodeNodeMessage('step', restartTurnSchema, body).step);
    return encodeNodeMessage({ given: leader.gives });
  }
  const node = {
    leadership: { view: () => ({ leader: 'leader' }) },
    directory: { infoOf: () => ({ version }) },
    mesh: { request },
  } as unknown as LockNode;
  const lock = createOlderLock(() => node);
  return { leader, ...createTurnFleet().machine('new', lock) };
}

test("under an older leader, a turn holds that leader's lock too", async () => {
  const { leader, kubo, restarts } = withLeaderOf('0.6.0');
  await expect(restarts.inTurn('ipfs', planned)).rejects.toMatchObject({ code: 'conflict' });
  leader.gives = true;
  kubo.startMs = 3000;
  await Promise.all([restarts.inTurn('ipfs', planned), pass(10_000)]);
  expect(leader.steps).toEqual(['wanted', 'wanted', 'begun', 'done']);
});

test('a present leader is not asked for that lock', async () => {
  const { leader, kubo, restarts } = withLeaderOf('0.7.0');
  await Promise.all([restarts.inTurn('ipfs', planned), pass(1000)]);
  expect([kubo.restartsMs.length, leader.steps]).toEqual([1, []]);
});
