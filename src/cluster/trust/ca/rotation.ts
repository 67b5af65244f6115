/**
 * Rotates the CA key while the cluster runs. `rotate` gives the new secret to the masters and then
 * commits the succession. From then on only the new key signs and admits nodes, and members renew
 * their certificates. `retire` stops accepting the former keys from members too. That is a manual
 * step, because a member that was away then needs a new certificate first.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import {
  type AuthorityPair,
  authorityPairSchema,
  encodeEnrolment,
  trustedMax,
} from '#base/wire/trust/enrolment.ts';
import type { Directory } from '../../replica/peer-directory.ts';
import type { AuthorityReport, AuthorityRetired, AuthorityRotated, RequestServer } from '../api.ts';
import { generateAuthority, kidOf } from '../signatures.ts';
import { signRetirement, signSuccession } from '../succession.ts';
import type { Verifier } from '../verifier.ts';
import { type CaKeyStore, mustBePair } from './key-store.ts';

/** From master to master: store this secret until the log makes it the current key. */
const nextRequest = 'authority-next';
const askTimeoutMs: Ms = 5000;

export interface RotationDeps {
  readonly trust: Verifier;
  readonly clock: Clock;
  readonly keyStore: Pick<CaKeyStore, 'hold' | 'settle'>;
  readonly directory: Pick<Directory, 'self' | 'nameOf' | 'configuration'>;
  readonly peers: RequestServer;
  /** The secret that signs; throws where this node has none. */
  readonly authority: () => AuthorityPair;
  readonly applied: (command: Command) => Promise<unknown>;
  /** Resolves once the verifier reflects every write acknowledged before the call. */
  readonly catchUp: () => Promise<void>;
  readonly ask: (
    peer: PeerId,
    name: string,
    body: Uint8Array,
    timeoutMs: Ms,
  ) => Promise<Uint8Array>;
  readonly linked: () => readonly PeerId[];
  /** Lets the next CA key read the secrets in the catalog. */
  readonly shareVault: (next: AuthorityPair) => Promise<void>;
  readonly openTokens: () => Promise<number>;
  readonly event: EmitEvent;
}

export interface Rotation {
  authorities(): AuthorityReport;
  rotateAuthority(): Promise<AuthorityRotated>;
  retireAuthority(force: boolean): Promise<AuthorityRetired>;
}

export function createRotation(deps: RotationDeps): Rotation {
  const { trust, clock, directory } = deps;
  const keys = trust.authorities;

  function authorities(): AuthorityReport {
    const [signer, accepted] = [keys.signer(), new Set(keys.accepted())];
    const known = keys.followed()?.keys.map(({ x }) => x) ?? [];
    const stateOf = (x: string) =>
      x === signer ? 'signing' : accepted.has(x) ? 'accepted' : 'retired';
    const members = directory.configuration().members.map(({ name, peerId, role }) => {
      const by = trust.known(peerId)?.by ?? null;
      const authority = by === null ? null : kidOf(by);
      return { name, peerId, role, authority, followed: by === signer };
    });
    return {
      authorities: [...new Set([...known, ...accepted])].map((x) => {
        return { fingerprint: kidOf(x), state: stateOf(x) };
      }),
      members,
      statementsIgnored: trust.ignored(),
    };
  }

  /** Sends the secret to one master. Returns null on success, otherwise the error. */
  async function give(next: AuthorityPair, to: PeerId): Promise<AgentError | null> {
    try {
      await deps.ask(to, nextRequest, encodeEnrolment(next), askTimeoutMs);
      return null;
    } catch (thrown) {
      return asAgentError(thrown);
    }
  }

  /**
   * Gives the secret to every linked master, and to at least one if there are others, so that it
   * can't be lost with this machine. A linked master that refuses it stops the rotation.
   */
  async function giveToMasters(
    next: AuthorityPair,
  ): Promise<{ held: string[]; waiting: string[] }> {
    const linked = new Set(deps.linked());
    const others = directory
      .configuration()
      .members.filter(({ role, peerId }) => role === 'master' && peerId !== directory.self);
    const answers = await Promise.all(others.map(({ peerId }) => give(next, peerId)));
    const held = [trust.own().member.name];
    const waiting: string[] = [];
    for (const [i, { name, peerId }] of others.entries()) {
      const error = answers[i] ?? null;
      if (error !== null && linked.has(peerId))
        throw new AgentError(
          error.code,
          `nothing was changed: ${name} did not accept the new CA key: ${error.message}`,
          { cause: error },
        );
      (error === null ? held : waiting).push(name);
    }
    if (held.length === 1 && waiting.length > 0)
      throw new AgentError(
        'conflict',
        'nothing was changed: only this master would hold the new CA key, without which no ' +
          `node can join; start another master first (${waiting.join(', ')}), or forget ` +
          'those that are gone for good',
      );
    return { held, waiting };
  }

  async function rotateAuthority(): Promise<AuthorityRotated> {
    await deps.catchUp();
    const from = deps.authority();
    if (keys.credentials().trusted.length >= trustedMax)
      throw new AgentError(
        'conflict',
        `${trustedMax} CA keys are accepted already; retire the former ones first: ` +
          'authority retire',
      );
    const to = await generateAuthority();
    await deps.keyStore.hold(to);
    const { held: heldBy, waiting } = await giveToMasters(to);
    await deps.shareVault(to);
    // All open tokens are signed by what now becomes a former key.
    const tokensEnded = await deps.openTokens();
    const statement = await signSuccession(trust.clusterId, { from, to }, clock.wallMs());
    await deps.applied({ type: 'authority.put', kind: 'succession', statement });
    await deps.catchUp();
    // Another master may already have rotated again. This rotation still succeeded.
    if (!keys.followed()?.keys.some(({ x }) => x === to.x))
      throw new AgentError(
        'conflict',
        `another master rotated first: the CA key is ${kidOf(keys.signer())} now`,
      );
    await deps.keyStore.settle();
    const [fingerprint, was] = [kidOf(to.x), kidOf(from.x)];
    deps.event('authority-rotated', { authority: fingerprint, was });
    return { fingerprint, was, heldBy, waiting, tokensEnded };
  }

  async function retireAuthority(force: boolean): Promise<AuthorityRetired> {
    await deps.catchUp();
    const by = deps.authority();
    const former = keys.credentials().trusted.filter((x) => x !== by.x);
    if (former.length === 0)
      throw new AgentError(
        'conflict',
        `${kidOf(by.x)} is the only accepted CA key; create another with: authority rotate`,
      );
    const behind = authorities().members.filter(({ followed }) => !followed);
    const names = behind.map(({ name }) => name);
    if (behind.length > 0 && !force)
      throw new AgentError(
        'conflict',
        `not certified by ${kidOf(by.x)} yet, as far as this node saw: ${names.join(', ')}; wait ` +
          'for them, forget them, or --force: they would have to ask for a certificate first',
      );
    const statement = await signRetirement(trust.clusterId, by, former, clock.wallMs());
    await deps.applied({ type: 'authority.put', kind: 'retirement', statement });
    await deps.catchUp();
    const retired = former.filter((x) => keys.refusal(x) !== null).map(kidOf);
    if (retired.length < former.length)
      throw new AgentError('conflict', 'the CA key changed meanwhile; check: authority ls');
    deps.event('authority-retired', { authority: kidOf(by.x), retired });
    return { fingerprint: kidOf(by.x), retired, behind: names };
  }

  deps.peers.serve(nextRequest, 'master', async (from, body) => {
    const { role, name } = trust.own().member;
    if (role !== 'master')
      throw new AgentError('role-not-certified', `${name} is a ${role} and holds no secret`);
    const next = decodeNodeMessage('authority', authorityPairSchema, body);
    await mustBePair(next, trust.clusterId);
    await deps.keyStore.hold(next);
    deps.event('authority-held', { authority: kidOf(next.x), from: directory.nameOf(from) });
    return new Uint8Array(0);
  });
  return { authorities, rotateAuthority, retireAuthority };
}
