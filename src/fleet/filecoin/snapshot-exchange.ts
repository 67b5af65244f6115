/** Asks the other members for snapshots, and for the blocks that show a snapshot's branch. */
import { stat } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import { chainExportSchema } from '#base/wire/fleet/chain-report.ts';
import {
  blocksAtSchema,
  type SnapshotOffer,
  snapshotOfferSchema,
} from '#base/wire/fleet/snapshot-message.ts';
import type { ChainMember, ChainMembers, MembersDeps } from './members.ts';
import type { MemberOffer } from './rules/fetch-steps.ts';
import type { OnAmount } from './snapshot-work.ts';

const askMsMax: Ms = 10_000;
const hostMsMax: Ms = 8000;
const pollMs: Ms = 200;
/** A donor keeps its export open a little longer than this. */
const exportSilenceMsMax: Ms = 180_000;

export type SnapshotName = Pick<SnapshotOffer, 'key' | 'version'>;

/** Appends the rest of a snapshot to the file. */
export type Transfer = (file: string, onAmount: OnAmount) => Promise<void>;

export interface SnapshotExchange {
  /** The verified files that the members have. Those of this node's zone come first. */
  offers(): Promise<MemberOffer[]>;
  /** Throws if the member refuses. */
  askForFile(member: string, name: SnapshotName): Promise<Transfer>;
  askForExport(member: string): Promise<Transfer>;
  /** null if that member can't tell. */
  blocksAt(member: ChainMember, height: number): Promise<string[] | null>;
  /** Lets the members delete the file that they keep for the round. */
  release(name: SnapshotName): Promise<void>;
}

/** A member that has just started may ask before its gossip has arrived. */
export async function contentHostOf({ node }: MembersDeps, peer: PeerId): Promise<string> {
  for (let waitedMs = 0; waitedMs < hostMsMax; waitedMs += pollMs) {
    const host = node.directory.infoOf(peer).content?.peerId;
    if (host !== undefined) return host;
    await wait(pollMs);
  }
  throw new AgentError('unavailable', `${node.directory.nameOf(peer)} has no content connection`);
}

export function createSnapshotExchange(deps: MembersDeps, members: ChainMembers): SnapshotExchange {
  const { node, content } = deps;

  const ask = (peer: PeerId, request: string, body: unknown): Promise<Uint8Array> =>
    node.mesh.request(peer, request, encode(body), { timeoutMs: askMsMax });

  async function offers(): Promise<MemberOffer[]> {
    if (content.provider() === null) return [];
    const asked = members.reachable().map(async ({ peer, name }) => {
      const { offer } = await ask(peer, 'snapshot-offer', 0)
        .then((answer) => decodeNodeMessage('offer', snapshotOfferSchema, answer))
        .catch(() => ({ offer: null }));
      return offer === null ? [] : [{ ...offer, member: name }];
    });
    return (await Promise.all(asked)).flat();
  }

  /** `waitsOut` says whether to go on after a silence that has lasted this long. */
  async function askForTransfer(
    member: string,
    [request, body]: readonly [string, unknown],
    waitsOut: (silentMs: Ms) => boolean,
  ): Promise<Transfer> {
    const peer = node.directory.byName(member)?.peerId;
    if (peer === undefined) throw new AgentError('not-found', 'it is no longer a member');
    await content.ready();
    const host = await contentHostOf(deps, peer);
    const { token } = decodeNodeMessage('offer', chainExportSchema, await ask(peer, request, body));
    return async (file, onAmount) => {
      let heardMs = performance.now();
      for (;;) {
        try {
          if (await content.engine.pullSnapshot({ host, token, file })) return;
          heardMs = performance.now();
        } catch (thrown) {
          const isSilent = asAgentError(thrown).code === 'timeout';
          if (!isSilent || !waitsOut(performance.now() - heardMs)) throw thrown;
        }
        await onAmount({ bytes: (await stat(file)).size, bytesTotal: null });
      }
    };
  }

  return {
    offers,
    askForFile: (member, { key, version }) =>
      askForTransfer(member, ['snapshot-file', { key, version }], () => false),
    askForExport: (member) =>
      askForTransfer(member, ['chain-export', 0], (silentMs) => silentMs < exportSilenceMsMax),
    blocksAt: ({ peer }, height) =>
      ask(peer, 'chain-blocks', { height })
        .then((answer) => decodeNodeMessage('answer', blocksAtSchema, answer).cids)
        .catch(() => null),
    release: async ({ key, version }) => {
      // A member that misses this deletes its file after a day.
      const asked = members
        .reachable()
        .map(({ peer }) => ask(peer, 'snapshot-release', { key, version }));
      await Promise.allSettled(asked);
    },
  };
}
