/**
 * Reads what a machine really has: its catalog's pins, its peer's pinset, kubo's pins, and the
 * block files that a garbage collection in kubo leaves. No copy's state is taken from an agent.
 */
import { storedBlocks } from '../../e2e/stored-blocks.ts';
import type { ChaosNode } from '../cluster.ts';
import type { FleetFile } from './files.ts';
import { type Answer, type Fleet, isFollower, isOk } from './machines.ts';
import type { MachineReading } from './rules.ts';

interface PinsPage {
  readonly pins: readonly { readonly cid: string }[];
  readonly next: string | null;
}

async function textOf(what: string, asking: Promise<Answer>): Promise<string> {
  const answer = await asking;
  if (!isOk(answer)) throw new Error(`no answer: ${what}: ${answer.status} ${answer.text}`);
  return answer.text;
}

export async function catalogOf(fleet: Fleet, node: ChaosNode): Promise<Set<string>> {
  const cids = new Set<string>();
  for (let after = ''; ;) {
    const asking = fleet.agent(node, 'GET', `/v1/pins?limit=500${after}`);
    const page = JSON.parse(await textOf(`the agent of ${node.name}`, asking)) as PinsPage;
    for (const { cid } of page.pins) cids.add(cid);
    if (page.next === null) return cids;
    after = `&after=${page.next}`;
  }
}

interface Entry {
  readonly cid: string;
  readonly allocations: readonly string[] | null;
}

const cidsOf = (entries: readonly Entry[]): Set<string> => new Set(entries.map(({ cid }) => cid));

export const pinsetOf = async (fleet: Fleet, node: ChaosNode): Promise<Set<string>> =>
  cidsOf(await entriesOf(fleet, node));

async function entriesOf(fleet: Fleet, node: ChaosNode): Promise<Entry[]> {
  const text = await textOf(`the peer of ${node.name}`, fleet.peer(node, 'GET', '/allocations'));
  const lines = text.split('\n').filter((line) => line !== '');
  return lines.map((line): Entry => JSON.parse(line));
}

/** Throws if a process does not answer. */
export async function readMachine(
  fleet: Fleet,
  node: ChaosNode,
  files: readonly FleetFile[],
): Promise<MachineReading> {
  const kubo = (path: string) => textOf(`the kubo of ${node.name}`, fleet.kubo(node, path));
  const wholeIn = (engine: 'embedded' | 'kubo'): Set<string> => {
    const store = storedBlocks(node.data, engine);
    return new Set(files.filter(({ blocks }) => blocks.every(store.has)).map(({ cid }) => cid));
  };
  const catalog = await catalogOf(fleet, node);
  const entries = fleet.hasPeers ? await entriesOf(fleet, node) : [];
  await kubo('repo/gc?silent=true');
  const { Keys } = JSON.parse(await kubo('pin/ls?type=recursive'));
  const inKubo = wholeIn('kubo');
  return {
    name: node.name,
    isFollower: isFollower(node),
    catalog,
    pinset: cidsOf(entries),
    allocated: cidsOf(entries.filter(({ allocations }) => allocations?.length)),
    kuboPins: new Set(Object.keys(Keys ?? {})),
    inKubo,
    inStore: fleet.engine === 'embedded' ? wholeIn('embedded') : inKubo,
  };
}
