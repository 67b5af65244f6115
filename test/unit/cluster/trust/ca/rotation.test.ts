/**
 * Two masters rotate at the same moment: each is told what became of the key that it made. One that
 * would have the new key alone changes nothing.
 */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { emptyConfiguration } from '#base/wire/cluster/configuration.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import type { LoggedStatement } from '#cluster/catalog/members/query-identity.ts';
import { createRotation, type Rotation } from '#cluster/trust/ca/rotation.ts';
import { generateAuthority, kidOf } from '#cluster/trust/signatures.ts';
import { signSuccession } from '#cluster/trust/succession.ts';
import { certificateOf } from '../../../../scenario/cluster.ts';
import { clusterId, issuedMs, pair, trustOf } from '../../node/credentials.ts';

type Logged = Omit<LoggedStatement, 'atIndex'>;
const other = await generateAuthority();

const succession = async (from: AuthorityPair, to: AuthorityPair) =>
  ({
    kind: 'succession',
    statement: await signSuccession(clusterId, { from, to }, issuedMs),
  }) as const;

/**
 * A master, alone in the configuration unless others are named; what another one logs right before
 * or after its key.
 */
async function setUp(
  beside: (made: AuthorityPair) => Promise<{ before?: Logged; after?: Logged }>,
  others: { readonly names: string[]; readonly up: string[] } = { names: [], up: [] },
): Promise<{
  rotation: Rotation;
  made: readonly AuthorityPair[];
  log: readonly LoggedStatement[];
}> {
  const trust = await trustOf('self', { role: 'master' });
  const log: LoggedStatement[] = [];
  const made: AuthorityPair[] = [];
  const rotation = createRotation({
    trust,
    clock: { now: () => ({ monoMs: 5, skippedMs: 0 }), wallMs: () => issuedMs },
    keyStore: {
      settle: async () => undefined,
      hold: async (next) => void made.push(next),
    },
    directory: {
      self: 'self',
      nameOf: (peer) => peer,
      configuration: () => ({
        ...emptyConfiguration,
        members: others.names.map((name) => certificateOf(name, 'master')),
      }),
    },
    peers: { serve: () => undefined },
    authority: () => pair,
    applied: async (command) => {
      const [next] = made;
      if (next === undefined || command.type !== 'authority.put') throw new Error('nothing made');
      const { before, after } = await beside(next);
      const { kind, statement } = command;
      for (const each of [before, { kind, statement }, after])
        if (each !== undefined) log.push({ ...each, atIndex: log.length + 1 });
    },
    catchUp: () => trust.follow(log, []),
    ask: async (peer) => {
      if (!others.up.includes(peer)) throw new AgentError('unavailable', `${peer} is down`);
      return new Uint8Array(0);
    },
    linked: () => others.up,
    shareVault: async () => undefined,
    openTokens: async () => 2,
    event: () => undefined,
  });
  return { rotation, made, log };
}

test('a rotation succeeds although another one has already followed it', async () => {
  const { rotation, made } = await setUp(async (next) => ({
    after: await succession(next, other),
  }));
  const done = await rotation.rotateAuthority();
  const fingerprint = kidOf(made[0]?.x ?? '');
  expect(done).toMatchObject({ was: kidOf(pair.x), fingerprint, tokensEnded: 2 });
  const states = rotation.authorities().authorities.map(({ state }) => state);
  expect(states).toEqual(['accepted', 'accepted', 'signing']);
});

test('a rotation fails, and says so, if another one has followed the same key first', async () => {
  const { rotation } = await setUp(async () => ({ before: await succession(pair, other) }));
  const late = { code: 'conflict', message: expect.stringContaining(kidOf(other.x)) };
  await expect(rotation.rotateAuthority()).rejects.toMatchObject(late);
});

test('no key counts that only one of several masters has: it would be lost with that machine', async () => {
  const others = { names: ['m2', 'm3'], up: [] as string[] };
  const { rotation, log } = await setUp(async () => ({}), others);
  await expect(rotation.rotateAuthority()).rejects.toMatchObject({
    code: 'conflict',
    message: expect.stringContaining('another master first (m2, m3)'),
  });
  expect(log).toEqual([]);
  others.up.push('m3');
  const done = await rotation.rotateAuthority();
  expect(done).toMatchObject({ heldBy: ['self', 'm3'], waiting: ['m2'] });
});
