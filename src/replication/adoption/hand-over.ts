/**
 * The last step of an adoption, on each node: the kubo pins that its ipfs-cluster peer made become
 * ours, or go if the node is to hold no copy. Every step can be repeated, so a restart begins anew.
 *
 * A kubo pin is the peer's only if the pinset allocated that CID to the peer, and the pin has that
 * mode and no name. It is touched only while a pin of ours protects the copy, or none is wanted.
 */
import { CID } from 'multiformats/cid';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { pagesOf } from '#base/system/pages.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import {
  adoptionProgress,
  adoptionState,
  type Progress,
} from '#base/wire/replication/adoption-rows.ts';
import type { SharedPin } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { Node } from '#cluster/node/node.ts';
import { type DaemonClient, withClient } from '#daemons/daemon-client.ts';
import { formsOf, pinNamePrefix } from '#daemons/kubo/agent-pins.ts';
import { addPin, findKuboPin, removePin } from '#daemons/kubo/kubo-pins.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { listeningAt } from './state.ts';

const roundMs: Ms = 3000;
const proposeMsMax: Ms = 10_000;
const pageSize = 500;
const pinsAtOnce = 4;
const askMsMax: Ms = 5000;
/** The answer is the address at which the node's adopted peer listens, or `stopped`. */
const request = 'adopted-peer';
const stopped = 'stopped';
const addressBytesMax = 300;

type HandOverNode = Pick<Node, 'self' | 'stores' | 'replica' | 'peers' | 'mesh'>;
type PinOutcome = 'taken' | 'removed' | 'left' | 'waiting';

export interface HandOverDeps {
  readonly engine: string;
  readonly node: () => HandOverNode | null;
  readonly daemons: () => Daemons;
  readonly onFailure: (text: string, error: unknown) => void;
}

interface AdoptedKubo {
  readonly kubo: DaemonClient;
  readonly self: PeerId;
  /** The ipfs-cluster peer that used this kubo. */
  readonly peer: string;
  readonly signal: AbortSignal;
}

async function ownPinOf(root: CID, { kubo, signal }: AdoptedKubo) {
  for (const form of formsOf(root)) {
    const pin = await findKuboPin(kubo, `${form}`, signal);
    if (pin?.name.startsWith(pinNamePrefix)) return { cid: `${form}`, name: pin.name };
  }
  return null;
}

async function handOver({ cid, pin, row }: SharedPin, adopted: AdoptedKubo): Promise<PinOutcome[]> {
  const { kubo, signal } = adopted;
  const results: PinOutcome[] = [];
  const isWanted = row?.digests != null && pin?.allocation.peers.includes(adopted.self) === true;
  for (const entry of row?.entries ?? []) {
    if (entry.peers !== null && !entry.peers.includes(adopted.peer)) continue;
    const theirs = await findKuboPin(kubo, entry.cid, signal);
    if (theirs === null || theirs.name.startsWith(pinNamePrefix)) continue;
    if (theirs.name !== '' || theirs.direct !== entry.direct) {
      results.push('left');
      continue;
    }
    const own = isWanted ? await ownPinOf(CID.parse(cid), adopted) : null;
    if (isWanted && own === null) {
      results.push('waiting');
      continue;
    }
    // Our pin takes the CID as users know it. Our earlier pin protects the blocks meanwhile.
    const takesPlace = own !== null && !entry.direct && results.length === 0;
    if (takesPlace) await addPin(kubo, entry.cid, { name: own.name, direct: false }, signal);
    await removePin(kubo, takesPlace ? own.cid : entry.cid, signal);
    results.push(isWanted ? 'taken' : 'removed');
  }
  return results;
}

const stateOf = async ({ stores }: HandOverNode) =>
  adoptionState.read((await stores.catalog.query('index.get', adoptionState.at())).value);

export function createHandOver(deps: HandOverDeps) {
  const aborter = new AbortController();
  const { signal } = aborter;
  let isRetired = false;

  async function handOverAll(
    node: HandOverNode,
    peer: string,
    onPage: (results: PinOutcome[]) => Promise<void>,
  ) {
    const endpoint = deps.daemons().one('ipfs').endpoint();
    if (endpoint === null) throw new AgentError('unavailable', 'its kubo is not running');
    const { catalog } = node.stores;
    const list = async (after: string | null) =>
      (await catalog.query('clusterPins.list', { after, limit: pageSize })).value;
    await withClient(endpoint, async (kubo) => {
      const adopted = { kubo, self: node.self, peer, signal };
      for await (const page of pagesOf(list)) {
        const results: PinOutcome[] = [];
        for (let at = 0; at < page.cids.length; at += pinsAtOnce) {
          const cids = page.cids.slice(at, at + pinsAtOnce);
          const { value } = await catalog.query('clusterPins.get', { cids });
          results.push(...(await Promise.all(value.map((each) => handOver(each, adopted)))).flat());
        }
        await onPage(results);
      }
    });
  }

  async function ownPeerAddress(node: HandOverNode): Promise<Uint8Array> {
    const state = (await stateOf(node))?.value;
    const peer = state?.peers.find((each) => each.node === node.self);
    return Buffer.from((peer && (await listeningAt(peer, true))) ?? stopped);
  }

  async function adoptedPeerAt(member: PeerId): Promise<string | null> {
    const how = { timeoutMs: askMsMax };
    const asking = deps.node()?.mesh.request(member, request, Uint8Array.of(0), how);
    const answer = await asking?.catch(() => undefined);
    const text = answer ? Buffer.from(answer).toString('utf8', 0, addressBytesMax) : stopped;
    return text === stopped ? null : text;
  }

  async function round(node: HandOverNode): Promise<void> {
    const { catalog } = node.stores;
    const found = await stateOf(node);
    const state = found?.value;
    isRetired = state?.isFinishing === true && deps.engine === 'kubo';
    const peer = state?.peers.find((each) => each.node === node.self);
    if (found === null || peer === undefined || !state?.isFinishing) return;
    const row = await catalog.query('index.get', adoptionProgress.at(node.self));
    const last = adoptionProgress.read(row.value)?.value;
    const stateVersion = found.version;
    const fresh = { stateVersion, taken: 0, removed: 0, left: 0, isDone: false, obstacle: null };
    let progress: Progress = last?.stateVersion === stateVersion ? last : fresh;
    if (progress.isDone) return;

    async function report(change: Partial<Progress>): Promise<void> {
      progress = { ...progress, ...change };
      if (JSON.stringify(progress) === JSON.stringify(last)) return;
      const put = adoptionProgress.put(node.self, progress);
      await node.replica.proposer.propose(put, { idempotency: null, timeoutMs: proposeMsMax });
    }

    try {
      if (deps.engine !== 'kubo')
        throw new AgentError('conflict', `its engine is ${deps.engine}; restart it with kubo`);
      const address = await listeningAt(peer, true);
      if (address !== undefined)
        throw new AgentError('conflict', `its peer still listens on ${address}; stop it`);
      const seen = { left: 0, waiting: 0 };
      await handOverAll(node, peer.id, async (results) => {
        const count = (wanted: PinOutcome): number =>
          results.filter((each) => each === wanted).length;
        seen.left += count('left');
        seen.waiting += count('waiting');
        const taken = progress.taken + count('taken');
        await report({ taken, removed: progress.removed + count('removed'), obstacle: null });
      });
      const obstacle = seen.waiting === 0 ? null : `${seen.waiting} of its copies are not verified`;
      await report({ left: seen.left, isDone: obstacle === null, obstacle });
    } catch (thrown) {
      if (!signal.aborted) await report({ obstacle: errorText(thrown).slice(0, 300) });
    }
  }

  const rounds = createReconcileLoop({
    name: 'take-over-cluster-pins',
    periodMs: roundMs,
    apartMs: roundMs,
    run: async () => {
      const node = deps.node();
      if (node !== null) await round(node);
    },
    onFailure: (error) => {
      if (!signal.aborted) deps.onFailure("ipfs-cluster's kubo pins were not taken over", error);
    },
  });

  return {
    start: (): void => {
      const node = deps.node();
      if (node === null || deps.engine === 'embedded') return;
      node.peers.serve(request, 'member', () => ownPeerAddress(node));
      rounds.start();
    },
    adoptedPeerAt,
    stop: (): Promise<void> => {
      aborter.abort();
      return rounds.stop();
    },
    /** Whether the ipfs-cluster of this node has been stopped for good. */
    isRetired: (): boolean => isRetired,
  };
}
