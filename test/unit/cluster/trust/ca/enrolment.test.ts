/**
 * A token that its key shows again: what the authority took from that key is not given back. A
 * token ends with the key that signed it.
 */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { decodeStatement, grantSchema } from '#base/wire/trust/certificate.ts';
import { type Enrolled, encodeEnrolment, enrolledSchema } from '#base/wire/trust/enrolment.ts';
import { decodeJoinToken } from '#base/wire/trust/join-token.ts';
import type { LoggedStatement, Revocation } from '#cluster/catalog/members/query-identity.ts';
import type { PeerService } from '#cluster/membership/peer-service.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import { createEnrolment, type EnrolmentDeps } from '#cluster/trust/ca/enrolment.ts';
import type { CaKeyStore } from '#cluster/trust/ca/key-store.ts';
import type { KeyRing } from '#cluster/trust/network-key-ring.ts';
import { signSuccession } from '#cluster/trust/succession.ts';
import { paceOf } from '../../membership/proposal-limiter.ts';
import { certify, clusterId, issuedMs, pair, stranger, trustOf } from '../../node/credentials.ts';

type Answer = (from: string, body: Uint8Array) => Promise<Uint8Array>;

/** A master whose log takes every token; `again` shows the one token of m2. */
async function setUp() {
  const trust = await trustOf('m1', { role: 'master' });
  const answers = new Map<string, Answer>();
  const proposed: string[] = [];
  const told: string[] = [];
  const revoked: Revocation[] = [];
  const statements: LoggedStatement[] = [];
  let grant = '';
  const face = createEnrolment({
    trust,
    workersMayLead: true,
    event: () => undefined,
    addresses: () => ['/ip4/10.0.0.1'],
    clock: { now: () => ({ monoMs: 5, skippedMs: 0 }), wallMs: () => issuedMs },
    keyStore: { secret: () => pair } as unknown as CaKeyStore,
    networkKeys: { keys: () => ({ sending: 'ab'.repeat(32) }) } as unknown as KeyRing,
    metrics: { count: () => undefined } as unknown as AgentMetrics,
    directory: {
      self: 'm1',
      byName: (name: string) => (name === 'taken' ? { peerId: 'm3' } : null),
      configuration: () => ({ members: [] }),
    } as unknown as Directory,
    peers: {
      pace: paceOf().pace,
      serve: (name: string, _: string, answer: Answer) => answers.set(name, answer),
    } as unknown as PeerService,
    tokenCheck: {
      check: async ({ id, hash }) => {
        const signed = await trust.authorities.verifier().verify('grant', grant);
        const known = decodeStatement('grant', grantSchema, signed.payload);
        if (known.id !== id || known.hash !== hash) throw new AgentError('token-wrong', 'guessed');
      },
      refused: (peer, { code }) => told.push(`${peer} ${code}`),
    },
    propose: async (command) => {
      proposed.push(command.type);
      if (command.type === 'token.put') grant = command.grant;
      return { ok: true, index: 1, version: 1, value: { grant } };
    },
    tokens: async () => [{ id: made.id, grant, expiresAtMs: issuedMs, usedBy: null, madeIndex: 1 }],
    // As the log brings it, which may be later than the token's use.
    catchUp: () => trust.follow(statements, revoked),
  } as Partial<EnrolmentDeps> as EnrolmentDeps);
  const made = await face.createToken({ role: 'master', name: 'm2', zone: null, ttlMs: 1000 });
  const { id, secret } = decodeJoinToken(made.token);
  const again = async (name = 'm2'): Promise<Enrolled> => {
    const body = encodeEnrolment({ id, secret, name, zone: null, rank: 0 });
    const answer = await answers.get('enrol')?.('m2', body);
    return decodeNodeMessage('enrolled', enrolledSchema, answer ?? new Uint8Array(0));
  };
  const guess = async (name: string) => {
    const body = encodeEnrolment({ id, secret: '0'.repeat(32), name, zone: null, rank: 0 });
    await answers.get('enrol')?.('m9', body);
  };
  return { trust, revoked, statements, again, guess, proposed, told };
}

test('a guessed token is refused before the log, and learns nothing of names', async () => {
  const { guess, proposed, told } = await setUp();
  for (const name of ['m2', 'taken'])
    await expect(guess(name)).rejects.toMatchObject({ code: 'token-wrong' });
  expect(proposed).toEqual(['token.put']);
  expect(told).toEqual(['m9 token-wrong', 'm9 token-wrong']);
});

test('a master that lost the answer gets it again', async () => {
  const { again } = await setUp();
  expect((await again()).authority).toEqual(pair);
  expect((await again()).authority).toEqual(pair);
});

test('repeating a used token does not fill the log', async () => {
  const { again, proposed } = await setUp();
  for (let i = 0; i < 10; i++) await again();
  await expect(again()).rejects.toMatchObject({ code: 'overloaded' });
  expect(proposed.filter((type) => type === 'token.use')).toHaveLength(10);
});

test('a revoked key gets no certificate by its old token, and no secret of the authority', async () => {
  const { revoked, again } = await setUp();
  await again();
  revoked.push({ peer: 'm2', name: 'm2', floor: 2 ** 31, reason: '', atMs: 0, atIndex: 5 });
  await expect(again()).rejects.toMatchObject({ code: 'certificate-revoked' });
});

test('a rotation ends the tokens of before, also at a master that has not heard of it', async () => {
  const { statements, again, proposed } = await setUp();
  const statement = await signSuccession(clusterId, { from: pair, to: stranger }, issuedMs);
  statements.push({ kind: 'succession', statement, atIndex: 5 });
  const ended = { code: 'authority-retired', message: expect.stringContaining('token create') };
  await expect(again()).rejects.toMatchObject(ended);
  expect(proposed).toEqual(['token.put', 'token.use']);
  // By now it knows, and asks the log for nothing.
  await expect(again()).rejects.toMatchObject(ended);
  expect(proposed).toHaveLength(2);
});

test('a former master gets no secret of the authority by its old token', async () => {
  const { trust, again } = await setUp();
  await again();
  const certificate = await certify('m2', { role: 'worker', change: { gen: 2 } });
  await trust.setIssued([{ peer: 'm2', generation: 2, certificate, atIndex: 5 }]);
  expect((await again()).authority).toBeNull();
});

test('a node that is no master names the connected masters, and says if there is none', async () => {
  const statusUrl = 'http://127.0.0.1:9099';
  const members = ['m1', 'm2'].map((name) => ({ name, peerId: name, role: 'master' }));
  let linked = ['m1', 'm2'];
  const face = createEnrolment({
    linked: () => linked,
    trust: await trustOf('w1'),
    keyStore: { secret: () => null } as unknown as CaKeyStore,
    catchUp: async () => undefined,
    peers: { serve: () => undefined } as unknown as PeerService,
    directory: {
      configuration: () => ({ members }),
      infoOf: (peer: string) => ({ statusUrl: peer === 'm1' ? statusUrl : null }),
    } as unknown as Directory,
  } as Partial<EnrolmentDeps> as EnrolmentDeps);
  const ask = () => face.createToken({ role: 'worker', name: null, zone: null, ttlMs: 1000 });
  await expect(ask()).rejects.toThrow(`run it on m1 (${statusUrl} there) or m2`);
  linked = ['m2', 'w2'];
  await expect(ask()).rejects.toThrow(/run it on m2$/);
  linked = ['w2'];
  await expect(ask()).rejects.toThrow('or m2. No master is connected');
});

test('the name in a token counts, also where the machine is called as somebody else is', async () => {
  const { again, trust } = await setUp();
  const { certificate } = await again('taken');
  expect((await trust.examine('m2', certificate)).claims.name).toBe('m2');
});
