/** The other members' Filecoin nodes: their reports, and whether they serve. */
import type { Ms, PeerId } from '#base/brand.ts';
import { decodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import { type ChainReport, chainServesSchema } from '#base/wire/fleet/chain-report.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import { recordLastsMs } from '#cluster/health/rules/publish-schedule.ts';
import type { Node } from '#cluster/node/node.ts';
import { noFacts, type Service } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import type { NodeContent } from '#content/api.ts';
import type { Daemon } from '#daemons/api.ts';
import { isServing } from '#daemons/readiness.ts';

const askMsMax: Ms = 10_000;

export interface MembersDeps {
  readonly node: Pick<Node, 'self' | 'mesh' | 'peers' | 'directory' | 'certificate'>;
  readonly health: Pick<HealthWatch, 'of'>;
  readonly content: Pick<NodeContent, 'engine' | 'ready' | 'provider'>;
}

export interface ChainMember extends ChainReport {
  readonly peer: PeerId;
  readonly name: string;
}

export interface ChainMembers {
  /** The members whose agent has not failed or left. Those of this node's zone come first. */
  reachable(): Pick<ChainMember, 'peer' | 'name'>[];
  /** The reachable members whose Filecoin node answers. */
  all(): ChainMember[];
  /** Whether no other member's node serves. Asks them, since their reports may be seconds old. */
  isLastServing(genesis: string | null): Promise<boolean>;
}

/** Also answers the same requests of the others, for `daemon`. */
export function startChainMembers(deps: MembersDeps, daemon: Daemon): ChainMembers {
  const { node, health } = deps;
  const { directory, mesh, peers } = node;

  function reachable(): Pick<ChainMember, 'peer' | 'name'>[] {
    const isFar = (zone: string): number => Number(zone !== node.certificate().zone);
    const isGone = (peer: PeerId): boolean => ['failed', 'left'].includes(health.of(peer).state);
    return directory
      .configuration()
      .members.filter(({ peerId }) => peerId !== node.self && !isGone(peerId))
      .sort((a, b) => isFar(a.zone) - isFar(b.zone))
      .map(({ peerId: peer, name }) => ({ peer, name }));
  }

  function all(): ChainMember[] {
    const lastsMs = recordLastsMs(directory.configuration().members.length);
    return reachable().flatMap((member) => {
      const { record, recordAgeMs } = health.of(member.peer);
      if ((recordAgeMs ?? 0) > lastsMs || !record?.chain) return [];
      return record.chain.state === 'silent' ? [] : { ...record.chain, ...member };
    });
  }

  const ask = (peer: PeerId, name: string): Promise<Uint8Array> =>
    mesh.request(peer, name, Uint8Array.of(0), { timeoutMs: askMsMax });

  async function serviceOf({ peer, genesis }: ChainMember): Promise<Service> {
    const serves = await ask(peer, 'chain-serves')
      .then((answer) => decodeNodeMessage('answer', chainServesSchema, answer).serves)
      .catch(() => false);
    return { peer, type: 'lotus', network: genesis, state: serves ? 'serves' : 'down' };
  }

  peers.serve('chain-serves', 'member', async () => encode({ serves: isServing(daemon.view()) }));

  return {
    reachable,
    all,
    isLastServing: async (genesis) => {
      const own: Service = { peer: node.self, type: 'lotus', network: genesis, state: 'serves' };
      const services = [own, ...(await Promise.all(all().map(serviceOf)))];
      const { endedServices } = outcomeOf({ ...noFacts, services }, [
        { peer: own.peer, part: 'lotus' },
      ]);
      return endedServices.length > 0;
    },
  };
}
