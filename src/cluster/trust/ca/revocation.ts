/**
 * `revoke`: a key is refused from now on, whatever certificate it presents. It also works for a
 * former member, because leaving or being forgotten does not invalidate a certificate. Every step
 * is idempotent, so repeating the command finishes an interrupted revocation.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { generationMax } from '#base/wire/trust/certificate.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import type { Configuration, ConfigurationChange } from '../../consensus/api.ts';
import type { Directory } from '../../replica/peer-directory.ts';
import type { Revoked } from '../api.ts';
import { signRevocation } from '../succession.ts';
import type { Verifier } from '../verifier.ts';

const reconfigureTimeoutMs: Ms = 10_000;
/** The most keys that the error for an ambiguous name lists. */
const listedMax = 8;

export interface RevokeDeps {
  readonly trust: Pick<Verifier, 'clusterId' | 'isRevoked'>;
  readonly clock: Clock;
  readonly directory: Pick<Directory, 'configuration' | 'isMember' | 'self'>;
  readonly leader: () => PeerId | null;
  /** The key that signs; throws where this node has none. */
  readonly authority: () => AuthorityPair;
  readonly reconfigure: (change: ConfigurationChange, timeoutMs: Ms) => Promise<void>;
  /** Resolves once the command is in the log and was not refused. */
  readonly applied: (command: Command) => Promise<unknown>;
  /** Resolves once members and revocations reflect every write acknowledged before the call. */
  readonly catchUp: () => Promise<void>;
  readonly event: EmitEvent;
}

interface Key extends Revoked {
  readonly isMember: boolean;
  /** A description for the operator who has to choose between keys. */
  readonly what: string;
}

/** The members, then the former members, most recent first. */
function keysIn({ members, departed = [] }: Configuration): Key[] {
  const inside = new Set(members.map(({ peerId }) => peerId));
  const gone = departed.filter(({ peerId }) => !inside.has(peerId));
  return [
    ...members.map(({ peerId, name }) => ({ peerId, name, isMember: true, what: 'a member' })),
    ...gone.toReversed().map(({ peerId, name, how, atMs }) => {
      const what = atMs > 0 ? `${how} ${new Date(atMs).toISOString()}` : how;
      return { peerId, name, isMember: false, what };
    }),
  ];
}

export function createRevoke(deps: RevokeDeps) {
  const { trust, clock, directory } = deps;

  /**
   * Resolves a name or peer id. Names are reused, so a name may now belong to a healthy machine.
   */
  function keyOf(asked: string): Key {
    const keys = keysIn(directory.configuration());
    const exact = keys.find(({ peerId }) => peerId === asked);
    if (exact !== undefined) return exact;
    const named = keys.filter(({ name }) => name === asked);
    // Repeating the command for a revoked key must not hit the member that now has its name.
    const meant = named.some(({ isMember }) => isMember)
      ? named
      : named.filter(({ peerId }) => !trust.isRevoked(peerId));
    if (meant.length > 1) {
      const listed = meant.slice(0, listedMax).map(({ peerId, what }) => `${peerId} (${what})`);
      const text = `${meant.length} keys have or had the name ${asked}: ${listed.join(', ')}`;
      throw new AgentError('conflict', `${text}; give the peer id instead of the name`);
    }
    const found = meant[0] ?? named[0];
    if (found !== undefined) return found;
    throw new AgentError('not-found', `no member is or was called ${asked}, or has that peer id`);
  }

  /** If the leader dies during the change, the next one completes it and refuses the retry. */
  async function forget(peerId: PeerId): Promise<void> {
    const change = { type: 'forget', peerId, atMs: clock.wallMs() } as const;
    try {
      await deps.reconfigure(change, reconfigureTimeoutMs);
    } catch (thrown) {
      const isOut = await deps.catchUp().then(
        () => !directory.isMember(peerId),
        () => false,
      );
      if (!isOut) throw thrown;
    }
  }

  async function end(pair: AuthorityPair, key: Key, reason: string): Promise<void> {
    const { peerId, name, isMember } = key;
    // Remove it while it can still vote. A refused voter might make its own removal impossible.
    if (isMember) await forget(peerId);
    const what = { sub: peerId, floor: generationMax, reason };
    const statement = await signRevocation(trust.clusterId, pair, what, clock.wallMs());
    const revocation = { peer: peerId, name, floor: generationMax, reason, statement };
    await deps.applied({ type: 'certificate.revoke', ...revocation });
  }

  return async (asked: string, reason: string): Promise<Revoked> => {
    await deps.catchUp();
    const pair = deps.authority();
    const key = keyOf(asked);
    const { name, peerId } = key;
    if (peerId === directory.self)
      throw new AgentError('conflict', `${name} is this node: revoke it on another master`);
    if (peerId === deps.leader())
      throw new AgentError(
        'conflict',
        `${name} is the leader: transfer leadership first (switchover)`,
      );
    try {
      await end(pair, key, reason);
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      const text =
        `${name} may be forgotten, but its key is still accepted: ` + `repeat revoke ${peerId}`;
      throw new AgentError(code, `${text} (${message})`, { cause: thrown });
    }
    deps.event('certificate-revoked', { name, peer: peerId, reason });
    return { name, peerId };
  };
}
