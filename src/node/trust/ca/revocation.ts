/**
 * `revoke`: a key counts for nothing any more, whatever certificate it shows. Works for a member
 * and for one that left or was forgotten before: forgetting alone takes no certificate away. Every
 * step may be repeated; asking again finishes what was interrupted.
 */

import type { Ms, PeerId } from '../../../base/brand.ts';
import type { Clock } from '../../../base/clock.ts';
import { AgentError, asAgentError } from '../../../base/error.ts';
import type { Configuration, ConfigurationChange } from '../../../consensus/api.ts';
import { generationMax } from '../../../wire/certificate.ts';
import type { Command } from '../../../wire/command.ts';
import type { AuthorityPair } from '../../../wire/enrolment.ts';
import type { EmitEvent } from '../../../wire/event.ts';
import type { Directory } from '../../replica/peer-directory.ts';
import type { Revoked } from '../api.ts';
import { signRevocation } from '../succession.ts';
import type { Verifier } from '../verifier.ts';

const reconfigureTimeoutMs: Ms = 10_000;
/** Keys that are told to whoever has to choose among them. */
const toldMax = 8;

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
  /** Returns when members and revocations are known as they were acknowledged before. */
  readonly catchUp: () => Promise<void>;
  readonly event: EmitEvent;
}

interface Key extends Revoked {
  readonly isMember: boolean;
  /** For a person who has to choose. */
  readonly what: string;
}

/** Members, then those that are none any more, the last one first. */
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

  /** A name passes to the machine that comes next: by now it may stand for a healthy one. */
  function keyOf(asked: string): Key {
    const keys = keysIn(directory.configuration());
    const exact = keys.find(({ peerId }) => peerId === asked);
    if (exact !== undefined) return exact;
    const named = keys.filter(({ name }) => name === asked);
    // Whoever asks once more for a key that is revoked must not hit the member that has its name.
    const meant = named.some(({ isMember }) => isMember)
      ? named
      : named.filter(({ peerId }) => !trust.isRevoked(peerId));
    if (meant.length > 1) {
      const told = meant.slice(0, toldMax).map(({ peerId, what }) => `${peerId} (${what})`);
      const text = `${meant.length} keys have or had the name ${asked}: ${told.join(', ')}`;
      throw new AgentError('conflict', `${text}; give the one that is meant instead of the name`);
    }
    const found = meant[0] ?? named[0];
    if (found !== undefined) return found;
    throw new AgentError('not-found', `no member is or was called ${asked}, or has that peer id`);
  }

  /** Where a leader dies over it the next one completes it, and refuses what is repeated then. */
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
    // While it may still vote: a voter that is refused could never be voted out.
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
      throw new AgentError('conflict', `${name} leads: hand the lead over first (switchover)`);
    try {
      await end(pair, key, reason);
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      const text = `${name} may be forgotten, but its key still counts: repeat revoke ${peerId}`;
      throw new AgentError(code, `${text} (${message})`, { cause: thrown });
    }
    deps.event('certificate-revoked', { name, peer: peerId, reason });
    return { name, peerId };
  };
}
