/**
 * Finds out whether this node was removed from its cluster. A removed node gets no more entries, so
 * its own log may never say so. While it hears no leader, it asks its voters in turn. Only the word
 * of a voter in this epoch counts, whose key the connection proves, and only for a committed
 * removal. Silence proves nothing. Nothing is stored, and a node that follows the log is a member.
 */
import type { EpochId, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  type Removal,
  removalAnswerSchema,
  removalRequest,
  removalSchema,
} from '#base/wire/cluster/removal-message.ts';
import { whyGone } from '../consensus/departures.ts';
import type { Mesh } from '../mesh/api.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { Replica } from '../replica/replica.ts';
import type { RequestServer } from '../trust/api.ts';
import type { Verifier } from '../trust/verifier.ts';

export const removalRoundMs: Ms = 2000;
const askMsMax: Ms = 3000;
/** A log that is older than this may have missed the removal. */
const staleMsMax: Ms = 5000;

export interface RemovalDeps {
  readonly epoch: EpochId;
  readonly mesh: Pick<Mesh, 'request' | 'links'>;
  readonly peers: RequestServer;
  readonly directory: Pick<Directory, 'self' | 'configuration' | 'isMember' | 'nameOf'>;
  readonly trust: Pick<Verifier, 'isRevoked'>;
  readonly replica: Pick<Replica, 'status' | 'snapshotMeta' | 'staleMs'>;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RemovalWatch {
  round(): Promise<void>;
  /** How this node was removed; null as long as no voter has said that it was. */
  removal(): Removal | null;
}

/** Also answers the same question of other nodes. */
export function createRemovalWatch(deps: RemovalDeps): RemovalWatch {
  const { epoch, directory, trust, replica } = deps;
  let removal: Removal | null = null;
  let asked = 0;

  function removalOf(peer: PeerId): Removal | null {
    if (trust.isRevoked(peer)) return 'revoked';
    const committed = replica.snapshotMeta(replica.status().commitIndex)?.configuration;
    if (committed === undefined || directory.isMember(peer)) return null;
    const isMember = committed.members.some(({ peerId }) => peerId === peer);
    return isMember || whyGone(committed, peer) === null ? null : 'removed';
  }

  // A revoked node has no valid certificate, and learns only of its own key.
  deps.peers.serve(removalRequest, 'nothing', async (from, body) => {
    if (decodeNodeMessage(removalRequest, removalSchema, body).epoch !== epoch)
      throw new AgentError('epoch-mismatch', 'this node is in another epoch');
    return encodeNodeMessage({ removal: removalOf(from) });
  });

  async function ask(voter: PeerId): Promise<Removal | null> {
    const body = encodeNodeMessage({ epoch });
    const answer = await deps.mesh.request(voter, removalRequest, body, { timeoutMs: askMsMax });
    return decodeNodeMessage('removal answer', removalAnswerSchema, answer).removal;
  }

  /** Links stay open, so in a large cluster the question must not open any. */
  function votersToAsk(): PeerId[] {
    const { members, voters } = directory.configuration();
    if (members.length <= pushedMembersMax) return voters.filter((peer) => peer !== directory.self);
    const linked = new Set(
      deps.mesh.links().flatMap((link) => (link.connected ? link.peerId : [])),
    );
    return members.flatMap(({ peerId, votes }) => (votes && linked.has(peerId) ? peerId : []));
  }

  async function round(): Promise<void> {
    const isCurrent = (replica.staleMs() ?? Number.POSITIVE_INFINITY) <= staleMsMax;
    if (isCurrent && directory.isMember(directory.self)) {
      removal = null;
      return;
    }
    const voters = votersToAsk();
    const voter = voters[asked % voters.length];
    if (voter === undefined || removal === 'revoked') return;
    asked += 1;
    const said = await ask(voter).catch(() => null);
    if (said === null || said === removal) return;
    removal = said;
    const why = new AgentError('forbidden', `${directory.nameOf(voter)} says that it was ${said}`);
    deps.onFailure('this node is no longer a member', why);
  }

  return { round, removal: () => removal };
}
