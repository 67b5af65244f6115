/** The other members' Filecoin nodes: their reports, whether they serve, and their snapshots. */
import { stat } from 'node:fs/promises';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms, PeerId } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { NodeContent } from '../../content/api.ts';
import type { Daemon } from '../../daemons/api.ts';
import { isServing } from '../../daemons/readiness.ts';
import type { HealthWatch } from '../../health/api.ts';
import { recordLastsMs } from '../../health/rules/publish-schedule.ts';
import type { Node } from '../../node/node.ts';
import { noFacts, type Service } from '../../prediction/facts.ts';
import { outcomeOf } from '../../prediction/outcome.ts';
import { encode } from '../../wire/cbor.ts';
import { type ChainReport, chainExportSchema, chainServesSchema } from '../../wire/chain-report.ts';
import { decodeNodeMessage } from '../../wire/node-message.ts';
import type { OnAmount } from './snapshot-work.ts';

const askMsMax: Ms = 10_000;
const hostMsMax: Ms = 8000;
const pollMs: Ms = 200;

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
  /** Those whose node answers. The members of this node's zone come first. */
  all(): ChainMember[];
  /** Whether no other member's node serves. Asks them, since their reports may be seconds old. */
  isLastServing(genesis: string | null): Promise<boolean>;
  fetchSnapshot(donor: PeerId, file: string, onAmount: OnAmount): Promise<void>;
}

/** Also answers the same requests of the others, for `daemon`. */
export function startChainMembers(deps: MembersDeps, daemon: Daemon): ChainMembers {
  const { node, health, content } = deps;
  const { directory, mesh, peers } = node;

  function all(): ChainMember[] {
    const { members } = directory.configuration();
    const isFar = (zone: string): number => Number(zone !== node.certificate().zone);
    return members
      .filter(({ peerId }) => peerId !== node.self)
      .sort((a, b) => isFar(a.zone) - isFar(b.zone))
      .flatMap(({ peerId: peer, name }) => {
        const { state, record, recordAgeMs } = health.of(peer);
        const isOld = (recordAgeMs ?? 0) > recordLastsMs(members.length);
        if (isOld || state === 'failed' || state === 'left' || !record?.chain) return [];
        return record.chain.state === 'silent' ? [] : { ...record.chain, peer, name };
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

  /** A member that has just started may ask before its gossip has arrived. */
  async function hostOf(peer: PeerId): Promise<string> {
    for (let waitedMs = 0; waitedMs < hostMsMax; waitedMs += pollMs) {
      const host = directory.infoOf(peer).content?.peerId;
      if (host !== undefined) return host;
      await wait(pollMs);
    }
    throw new AgentError('unavailable', `${directory.nameOf(peer)} has no content connection`);
  }

  peers.serve('chain-serves', 'member', async () => encode({ serves: isServing(daemon.view()) }));
  peers.serve('chain-export', 'member', async (from) => {
    const endpoint = daemon.endpoint();
    if (endpoint === null || !isServing(daemon.view()))
      throw new AgentError('unavailable', 'its Lotus is not synced');
    await content.ready();
    return encode({ token: await content.engine.offerSnapshot(endpoint, await hostOf(from)) });
  });

  return {
    all,
    isLastServing: async (genesis) => {
      const own: Service = { peer: node.self, type: 'lotus', network: genesis, state: 'serves' };
      const services = [own, ...(await Promise.all(all().map(serviceOf)))];
      const { endedServices } = outcomeOf({ ...noFacts, services }, [
        { peer: own.peer, part: 'lotus' },
      ]);
      return endedServices.length > 0;
    },
    fetchSnapshot: async (donor, file, onAmount) => {
      await content.ready();
      const host = await hostOf(donor);
      const offer = await ask(donor, 'chain-export');
      const { token } = decodeNodeMessage('offer', chainExportSchema, offer);
      while (!(await content.engine.pullSnapshot({ host, token, file })))
        await onAmount({ bytes: (await stat(file)).size, bytesTotal: null });
    },
  };
}
