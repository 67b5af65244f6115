/** A node that was away: whom it asks for a certificate, and that it starts again with what it got. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { certificateLifeMs } from '#base/wire/trust/certificate.ts';
import { type AuthorityPair, encodeEnrolment } from '#base/wire/trust/enrolment.ts';
import { createIdentityService, type IdentityServiceDeps } from '#cluster/node/identity-service.ts';
import type { Replica } from '#cluster/replica/replica.ts';
import { readCredentials, writeAuthority } from '#cluster/trust/credentials.ts';
import { generateAuthority } from '#cluster/trust/signatures.ts';
import { signSuccession } from '#cluster/trust/succession.ts';
import { openVerifier } from '#cluster/trust/verifier.ts';
import { certify, clusterId, issuedMs, pair, trustOf } from './credentials.ts';

const next = await generateAuthority();
const chain = [await signSuccession(clusterId, { from: pair, to: next }, issuedMs)];

const wallMs = issuedMs + 2 * certificateLifeMs;
const clock = { now: () => ({ monoMs: 5, skippedMs: 0 }), wallMs: () => wallMs };
const [iat, exp] = [wallMs / 1000, (wallMs + certificateLifeMs) / 1000];
const fresh = { iat, nbf: iat, exp };

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-standing-'));
});
afterEach(() => {
  rmSync(dir, { recursive: true });
});

/**
 * w3 returns with a certificate whose time is over. Its log names m1 as the only master; m4, which
 * came later and certifies by `authority`, is linked. Answers what w3 did.
 */
async function comeBack(authority: AuthorityPair): Promise<string[]> {
  const done: string[] = [];
  const trust = await trustOf('w3', { wallMs: () => wallMs });
  const credentials = {
    authority: trust.authorities.credentials(),
    certificate: trust.own().text,
    secret: null,
    next: [],
  };
  await writeAuthority(dir, credentials.authority);
  if (authority !== pair) await trust.authorities.offer(chain);
  const shown = { role: 'master', by: authority, change: fresh } as const;
  await trust.learn('m4', await certify('m4', shown));
  const { promise, resolve } = Promise.withResolvers<void>();
  const nothing = (): void => undefined;
  const standing = createIdentityService({
    config: { workersMayLead: true, content: { engine: 'embedded' }, daemons: {} },
    dir,
    clock,
    trust,
    credentials,
    peers: { serve: nothing },
    clocks: { onMisdated: nothing, isMisdated: () => false },
    onRenewed: nothing,
    networkKeys: { onReport: nothing },
    mesh: {
      peerId: 'w3',
      links: () => [{ peerId: 'm4', connected: true }],
      request: async (to: string) => {
        done.push(`asked ${to}`);
        if (to !== 'm4') throw new AgentError('unavailable', 'gone');
        const certificate = await certify('w3', { by: authority, change: fresh });
        return encodeEnrolment({ certificate });
      },
    },
    directory: { configuration: () => ({ members: [{ peerId: 'm1', role: 'master' }] }) },
    membership: { greet: async () => undefined },
    stores: { catalog: { appliedIndex: () => 0, controlIndex: () => 0 } },
    event: (type: string) => {
      done.push(type);
      if (type === 'own-certificate-renewed') resolve();
    },
    onFailure: (text: string) => {
      done.push(text);
      resolve();
    },
  } as unknown as IdentityServiceDeps);
  standing.start({} as Replica);
  await promise;
  await standing.stop();
  return done;
}

test('a master that its log does not name yet certifies a node that was away', async () => {
  expect(await comeBack(pair)).toEqual(['asked m4', 'own-certificate-renewed']);
});

test('stopped before its log has brought the new authority, it starts again', async () => {
  await comeBack(next);
  const credentials = await readCredentials(dir);
  if (credentials === null) throw new Error('the folder holds no papers');
  const trust = await openVerifier({
    refusedVersionOf: () => null,
    self: 'w3',
    clock,
    credentials,
    onRefused: () => undefined,
    isMember: () => true,
  });
  expect(trust.judge('w3').refusal).toBeNull();
  expect(trust.own().by).toBe(next.x);
});

test("the authority's chain is written before the certificate that needs it", async () => {
  // A folder of that name: the certificate can't be written.
  mkdirSync(join(dir, 'certificate.jwt'));
  expect(await comeBack(next)).toContain('the certificate or its key was not renewed');
  expect(JSON.parse(readFileSync(join(dir, 'authority.json'), 'utf8'))).toMatchObject({ chain });
});
