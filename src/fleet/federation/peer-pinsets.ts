/** Asks the other nodes whether their ipfs-cluster peers still have some pins. */
import type { Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { FederationRecord } from '../../catalog/query-federation.ts';
import { allocation } from '../../daemons/cluster/rest.ts';
import { withClient } from '../../daemons/daemon-client.ts';
import type { Daemons } from '../../daemons/local-daemons.ts';
import type { Node } from '../../node/node.ts';
import { pinsetAnswerSchema } from '../../wire/federation-message.ts';
import { decodeNodeMessage, encodeNodeMessage } from '../../wire/node-message.ts';

const request = 'pinset-has';
const askMsMax: Ms = 10_000;
const service = 'ipfs_cluster_service';

export interface PeerPinsetsDeps {
  readonly node: () => Pick<Node, 'self' | 'peers' | 'mesh' | 'directory'> | null;
  readonly daemons: () => Daemons;
  readonly record: () => FederationRecord | null;
}

const cidsIn = (body: Uint8Array): string[] =>
  decodeNodeMessage(request, pinsetAnswerSchema.pick({ cids: true }), body).cids;

export function createPeerPinsets(deps: PeerPinsetsDeps) {
  async function listed(cids: readonly string[]): Promise<string[]> {
    const endpoint = deps.daemons().one(service).endpoint();
    if (endpoint === null) throw new AgentError('unavailable', 'ipfs-cluster is not running');
    const signal = AbortSignal.timeout(askMsMax);
    const found: string[] = [];
    await withClient(endpoint, async (client) => {
      for (const cid of cids) if ((await allocation(client, cid, signal)) !== null) found.push(cid);
    });
    return found;
  }

  return {
    serve: (): void =>
      void deps
        .node()
        ?.peers.serve(request, 'member', async (_from, body) =>
          encodeNodeMessage({ cids: await listed(cidsIn(body)) }),
        ),
    /** The CIDs that no answering peer has. None, unless most peers answer, the own one counted. */
    goneElsewhere: async (cids: readonly string[]): Promise<ReadonlySet<string>> => {
      const node = deps.node();
      if (node === null) return new Set();
      const others = (deps.record()?.peers ?? []).filter(
        (peer) =>
          peer.kind === service && peer.node !== node.self && node.directory.isMember(peer.node),
      );
      const body = encodeNodeMessage({ cids: [...cids] });
      const asked = others.map(async (peer) =>
        cidsIn(await node.mesh.request(peer.node, request, body, { timeoutMs: askMsMax })),
      );
      const answers = (await Promise.allSettled(asked)).filter((one) => one.status === 'fulfilled');
      if (2 * (answers.length + 1) <= others.length + 1) return new Set();
      const kept = new Set(answers.flatMap(({ value }) => value));
      return new Set(cids.filter((cid) => !kept.has(cid)));
    },
  };
}
