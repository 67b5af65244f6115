/** The authority's secret on a node: by role, by the log, from another master, over a restart. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { type AuthorityPair, encodeEnrolment } from '#base/wire/trust/enrolment.ts';
import {
  authorityRequest,
  type CaKeyStore,
  createCaKeyStore,
  mustBePair,
} from '#cluster/trust/ca/key-store.ts';
import { readCredentials, writeCredentials } from '#cluster/trust/credentials.ts';
import { generateAuthority, signStatement } from '#cluster/trust/signatures.ts';
import { signSuccession } from '#cluster/trust/succession.ts';
import { certify, clusterId, issuedMs, pair, stranger, trustOf } from '../../node/credentials.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'vault-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const next = await generateAuthority();
const third = await generateAuthority();
const logged = async (to: AuthorityPair, from = pair) => [
  {
    kind: 'succession' as const,
    statement: await signSuccession(clusterId, { from, to }, issuedMs),
    atIndex: 10,
  },
];

/** What a master says that has this key: the secret itself to masters, a proof to anybody. */
async function say(held: AuthorityPair, request: string): Promise<Uint8Array> {
  if (request === authorityRequest) return encodeEnrolment(held);
  const proof = await signStatement(held, 'authority', { iss: clusterId });
  return encodeEnrolment({ x: held.x, proof });
}

async function setUp(role: Role, secret: AuthorityPair | null) {
  const trust = await trustOf('self', { role });
  const authority = { version: 1 as const, clusterId, trusted: [pair.x] };
  const certificate = await certify('self', { role });
  await writeCredentials(dir, { authority, certificate, secret });
  const answers = new Map<string, AuthorityPair>();
  const open = async () => {
    const credentials = await readCredentials(dir);
    if (credentials === null) throw new Error('no papers');
    return createCaKeyStore({
      dir,
      trust,
      secret: credentials.secret,
      next: credentials.next,
      mesh: {
        request: async (to, name) => {
          const answer = answers.get(to);
          if (answer === undefined) throw new AgentError('unavailable', `${to} is away`);
          return say(answer, name);
        },
      },
      masters: () => ['m1', 'm2', 'm3'],
      event: () => undefined,
    });
  };
  return { trust, answers, open };
}

test('a master asks until it gets the signing key, and refuses a foreign key', async () => {
  const { answers, open } = await setUp('master', null);
  const keyStore = await open();
  await expect(keyStore.settle()).rejects.toMatchObject({ code: 'unavailable' });
  answers.set('m1', stranger).set('m2', { ...pair, d: stranger.d });
  await expect(keyStore.settle()).rejects.toMatchObject({ code: 'unavailable' });
  expect([keyStore.secret(), (await readCredentials(dir))?.secret]).toEqual([null, null]);
  expect(() => keyStore.answer('m1')).toThrow('does not hold the current CA key');
  // Nothing is lost with a node that has none.
  expect(await keyStore.whyKept()).toBeNull();
  answers.set('m3', pair);
  await keyStore.settle();
  expect([keyStore.secret(), (await readCredentials(dir))?.secret]).toEqual([pair, pair]);
  expect(keyStore.answer('m1')).toEqual(encodeEnrolment(pair));
});

test('the secret is given to masters of the log alone, whatever their certificate says', async () => {
  const keyStore = await (await setUp('master', pair)).open();
  expect(() => keyStore.answer('forgotten')).toThrow('the log does not list forgotten as a master');
  expect(keyStore.answer('m2')).toEqual(encodeEnrolment(pair));
});

test('a successor waits for the log, over a restart too, and then signs alone', async () => {
  const { trust, open } = await setUp('master', pair);
  await (await open()).hold(stranger);
  await (await open()).hold(next);
  const keyStore = await open();
  expect(keyStore.secret()).toEqual(pair);
  await trust.follow(await logged(next), []);
  // At once, before it is settled on the disk.
  expect(keyStore.secret()).toEqual(next);
  await keyStore.settle();
  expect(await readCredentials(dir)).toMatchObject({ secret: next, next: [] });
  expect((await open()).secret()).toEqual(next);
});

test('the key after the next one is kept too, because its maker may be gone by then', async () => {
  const { trust, open } = await setUp('master', pair);
  const keyStore = await open();
  for (const waiting of [stranger, next, third]) await keyStore.hold(waiting);
  await trust.follow(await logged(next), []);
  await keyStore.settle();
  expect(await readCredentials(dir)).toMatchObject({ secret: next, next: [third] });
  const both = [...(await logged(next)), ...(await logged(third, next))];
  await trust.follow(both, []);
  await keyStore.settle();
  expect(await readCredentials(dir)).toMatchObject({ secret: third, next: [] });
});

test('without the newest secret a master signs nothing, and a newer one than the log is kept', async () => {
  const { trust, answers, open } = await setUp('master', pair);
  const keyStore = await open();
  await trust.follow(await logged(next), []);
  expect(keyStore.secret()).toBeNull();
  answers.set('m1', pair).set('m2', next);
  await keyStore.settle();
  expect(keyStore.secret()).toEqual(next);
  // Another log, read up to before that key: it is not given up for an older one.
  await trust.follow([], []);
  const ahead = await setUp('master', next);
  ahead.answers.set('m1', pair);
  const kept = await ahead.open();
  await kept.settle();
  expect([kept.secret(), (await readCredentials(dir))?.secret]).toEqual([null, next]);
});

test('a former master deletes its CA keys once a master shows that it has them', async () => {
  const { answers, open } = await setUp('worker', pair);
  await (await open()).hold(next);
  const keyStore = await open();
  // Whoever made a worker of it has left, or was made one by it at the same time.
  await expect(keyStore.settle()).rejects.toThrow('role set self master');
  expect(await readCredentials(dir)).toMatchObject({ secret: pair, next: [next] });
  await expect(keyStore.vouch()).rejects.toThrow('about to give up the key');
  answers.set('m1', pair);
  await keyStore.settle();
  expect(keyStore.secret()).toBeNull();
  expect(await readCredentials(dir)).toMatchObject({ secret: null, next: [] });
  expect(existsSync(join(dir, 'authority.next.key'))).toBe(false);
});

test('a master may give its key up once another one shows that it has the same', async () => {
  const { answers, open } = await setUp('master', pair);
  const keyStore = await open();
  // Members by the records, all of them: away, without the key yet, and with an older one.
  expect(await keyStore.whyKept()).toContain('m3 is away');
  answers.set('m2', stranger);
  expect(await keyStore.whyKept()).toContain('the last holder of the CA key');
  answers.set('m3', pair);
  expect(await keyStore.whyKept()).toBeNull();
  expect(keyStore.secret()).toEqual(pair);
});

test('of two masters that leave at the same time neither counts on the other', async () => {
  const keyStores = new Map<string, CaKeyStore>();
  for (const name of ['m1', 'm2'])
    keyStores.set(
      name,
      createCaKeyStore({
        dir,
        secret: pair,
        next: [],
        event: () => undefined,
        trust: await trustOf(name, { role: 'master' }),
        mesh: {
          request: async (to) => (await keyStores.get(to)?.vouch()) ?? new Uint8Array(0),
        },
        masters: () => ['m1', 'm2'].filter((other) => other !== name),
      }),
    );
  const [m1, m2] = [...keyStores.values()] as [CaKeyStore, CaKeyStore];
  const stays = m1.part();
  m2.part();
  const whys = await Promise.all([m1.whyKept(), m2.whyKept()]);
  expect(whys).toEqual(Array(2).fill(expect.stringContaining('try again afterwards')));
  // It hands the secret to a master that lacks it all the same.
  expect(m1.answer('m2')).toEqual(encodeEnrolment(pair));
  stays();
  expect(await m2.whyKept()).toBeNull();
});

test('a member that is gone takes the key along unless a master that stays has it', async () => {
  const worker = await setUp('worker', null);
  const keyStore = await worker.open();
  expect(await keyStore.whyLost('w1')).toBeNull();
  worker.answers.set('m1', pair).set('m2', stranger);
  expect(await keyStore.whyLost('m1')).toMatch(/the last holder of the CA key.*m3 is away/);
  expect(await keyStore.whyLost('m2')).toBeNull();
  const master = await (await setUp('master', pair)).open();
  expect(await master.whyLost('m1')).toBeNull();
  master.part();
  expect(await master.whyLost('m1')).toContain('the last holder of the CA key');
});

test('two parts that are not one key are refused', async () => {
  await mustBePair(pair, clusterId);
  const mixed = mustBePair({ ...pair, d: stranger.d }, clusterId);
  await expect(mixed).rejects.toMatchObject({ code: 'certificate-invalid' });
});
