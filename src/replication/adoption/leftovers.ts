/**
 * Lists the pins in a member's kubo that no agent made. After an adoption they are the user's, or
 * ipfs-cluster has left them behind, and only the operator can tell which.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import {
  type Leftovers,
  leftoversMax,
  leftoversSchema,
} from '#base/wire/replication/adoption-rows.ts';
import type { Node } from '#cluster/node/node.ts';
import { withClient } from '#daemons/daemon-client.ts';
import { isAgentsPin } from '#daemons/kubo/agent-pins.ts';
import { eachPin } from '#daemons/kubo/kubo-pins.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { heldCidOf } from './their-pins.ts';

const request = 'kubo-leftovers';
const listMsMax: Ms = 120_000;
const pageSize = 500;
/** `ipfs init` pins it. */
const emptyFolder = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn';

type LeftoversNode = Pick<Node, 'self' | 'stores' | 'peers' | 'mesh'>;

export interface LeftoversDeps {
  readonly engine: string;
  readonly node: () => LeftoversNode | null;
  readonly daemons: () => Daemons;
}

export function createLeftovers(deps: LeftoversDeps) {
  async function own({ stores }: LeftoversNode): Promise<Leftovers> {
    if (deps.engine === 'embedded') return { hasKubo: false, named: 0, unnamed: 0, pins: [] };
    const endpoint = deps.daemons().one('ipfs').endpoint();
    if (endpoint === null) throw new AgentError('unavailable', 'its kubo is not running');
    const counts = { named: 0, unnamed: 0 };
    const found: { cid: string; direct: boolean }[] = [];
    await withClient(endpoint, (kubo) =>
      eachPin(kubo, { signal: AbortSignal.timeout(listMsMax) }, (cid, { name, direct }) => {
        if (isAgentsPin(cid, name) || cid === emptyFolder) return;
        counts[name === '' ? 'unnamed' : 'named'] += 1;
        if (name === '' && found.length < leftoversMax) found.push({ cid, direct });
      }),
    );
    const pins: Leftovers['pins'] = [];
    for (let at = 0; at < found.length; at += pageSize) {
      const page = found.slice(at, at + pageSize);
      const cids = page.map(({ cid, direct }) => heldCidOf(cid, direct) ?? cid);
      const { value } = await stores.catalog.query('clusterPins.get', { cids });
      pins.push(...page.map(({ cid }, i) => ({ cid, isInPinset: value[i]?.pin != null })));
    }
    return { hasKubo: true, ...counts, pins };
  }

  return {
    serve: (): void => {
      const node = deps.node();
      node?.peers.serve(request, 'member', async () => encodeCbor(await own(node)));
    },
    of: async (member: PeerId): Promise<Leftovers> => {
      const node = deps.node();
      if (node === null) throw new AgentError('unavailable', 'this node has not joined yet');
      if (member === node.self) return own(node);
      const how = { timeoutMs: listMsMax };
      const answer = await node.mesh.request(member, request, Uint8Array.of(0), how);
      return decodeNodeMessage("a kubo's pins", leftoversSchema, answer);
    },
  };
}
