/**
 * The order in which a node looks for a block: what is on its own disk, the members' stores, the
 * local kubo, the members' kubos, and last the gateways and the IPFS network. Only pins reach that
 * far. A read never makes the cluster fetch from outside.
 */

import { blockKey } from '../../ipld/cid-text.ts';
import type { BlockSource } from '../../stores/block-source.ts';
import type { BlockStore } from '../../stores/block-store.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import type { BlockExchange } from '../block-exchange.ts';
import type { BlockRequests } from '../transport.ts';
import { createGatewaySource } from './gateway-source.ts';
import { answerMember, createMemberKubos } from './member-kubos.ts';
import { createQuickLimit, createSlowLimit } from './search-limits.ts';
import { withSources } from './sourced-exchange.ts';

export interface OldBlocks extends Pick<BlockStore, 'bytesOf' | 'get'> {
  isOpen(): boolean;
}

export interface SourcesDeps {
  readonly kubo: KuboApi | null;
  /** Whether kubo is this node's store. */
  readonly isStore: boolean;
  /** The store of the engine that this node used before. */
  readonly old: OldBlocks | null;
}

const oldSource = (old: OldBlocks): BlockSource => ({
  name: 'the previous engine',
  isUsable: old.isOpen,
  get: async (cid) => (old.bytesOf(blockKey(cid)) === null ? null : old.get(blockKey(cid))),
});

function kuboSources(kubo: KuboApi, isStore: boolean) {
  const hasPeers = (): boolean => {
    const link = kubo.link();
    return link.state === 'up' && link.hasPeers;
  };
  return {
    repo: { name: 'the local kubo', isStore, get: kubo.block },
    network: { name: 'the IPFS network', isUsable: hasPeers, get: kubo.networkBlock },
  } satisfies Record<string, BlockSource>;
}

export function createSources({ kubo, isStore, old }: SourcesDeps, urls: readonly string[]) {
  const gateways = urls.map(createGatewaySource);
  const own = kubo === null ? null : kuboSources(kubo, isStore);
  const local = own === null ? [] : [own.repo];

  return {
    onRequest:
      own && ((request: Uint8Array, gone: AbortSignal) => answerMember(own, request, gone)),
    /** Returns the exchanges for pins and for reads. */
    open: (members: BlockExchange, requests: BlockRequests) => {
      const before = [
        { sources: old === null ? [] : [oldSource(old)] },
        { sources: isStore ? local : [] },
      ];
      const near = [
        { sources: isStore ? [] : local, limit: createQuickLimit() },
        { sources: [createMemberKubos(requests, 'repo')], limit: createQuickLimit() },
      ];
      const networks = [own?.network ?? [], createMemberKubos(requests, 'network')].flat();
      const far = { sources: [...gateways, ...networks], limit: createSlowLimit() };
      return {
        forPins: withSources(members, { before, after: [...near, far] }),
        forReads: withSources(members, { before, after: near }),
      };
    },
    close: () => Promise.all(gateways.map((gateway) => gateway.close())),
  };
}
