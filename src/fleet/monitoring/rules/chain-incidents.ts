/** The incidents of the members' Filecoin nodes. Each member gossips the state of its own. */

import type { Answer } from '#base/wire/answers/answer.ts';
import type { ChainReport } from '#base/wire/fleet/chain-report.ts';
import { chainStateText, heightText, renewalAdvice } from '#base/wording/chain-text.ts';
import { listOf, plural, spanOf } from '#base/words.ts';

type Incident = Answer<'Incident'>;

export interface ChainNode extends ChainReport {
  readonly name: string;
  /** Formats a command that reaches this member's daemon. */
  readonly command: (words: string) => string;
}

export const upgradeCode = 'lotus-upgrade';

export const isInDispute = (all: readonly ChainReport[]): boolean =>
  all.some(({ state }) => state === 'disputed');

function remedyOf(node: ChainNode, all: readonly ChainNode[]): string | null {
  const { state, network, height, addresses, command } = node;
  const status = command('daemon status lotus');
  if (state === 'other-network')
    return `It follows ${network}. Check its program and its settings with ${status}.`;
  if (state === 'silent') return `Run ${status}.`;
  if (state !== 'stuck' && state !== 'forked') return null;
  const isManagedLotus = addresses.length > 0;
  if (!isManagedLotus || isInDispute(all))
    return `Check its version, its peers and its log; run ${status}.`;
  const renew = command('daemon renew lotus');
  if (height === 0) return `It has no chain yet: run ${renew}, ${renewalAdvice}.`;
  return (
    `If this lasts, check its version, its firewall and ${command('daemon logs lotus')}. ` +
    `The last resort is ${renew}, ${renewalAdvice}.`
  );
}

function ofNode(node: ChainNode, all: readonly ChainNode[]): Incident[] {
  const { name, state, height, epochsBehind } = node;
  const remedy = remedyOf(node, all);
  if (remedy === null) return [];
  const where = heightText(height, epochsBehind);
  const text = `Lotus on ${name} ${chainStateText(state)} (${where}). ${remedy}`;
  return [{ code: `lotus-${state}`, severity: 'warning', nodes: [name], forMs: null, text }];
}

function halt(all: readonly ChainNode[]): Incident[] {
  const halted = all.filter(({ state }) => state === 'halted');
  const [first] = halted;
  // The reports of a halt outlive it by some seconds.
  const isOver = ({ state, genesis }: ChainNode): boolean =>
    state === 'synced' && genesis === first?.genesis;
  if (first === undefined || all.some(isOver)) return [];
  const nodes = halted.map(({ name }) => name);
  const text =
    `The Filecoin chain has stood at height ${first.height} for ` +
    `${plural(first.epochsBehind, 'epoch')} on ${listOf(nodes)}. The network has halted, or all ` +
    'nodes are cut off from it, lack a snapshot or need an upgrade. Nothing is restarted.';
  return [{ code: 'lotus-halted', severity: 'critical', nodes, forMs: null, text }];
}

function sideOf({ name, network, height, outsidePeers }: ChainNode): string {
  const peers = outsidePeers === undefined ? '' : `, ${plural(outsidePeers, 'outside peer')}`;
  return `${name} (${network}, height ${height}${peers})`;
}

function dispute(all: readonly ChainNode[]): Incident[] {
  const sides = all.filter(({ state }) => state === 'disputed');
  if (sides.length === 0) return [];
  const text =
    `The Filecoin chains of the members differ, and it is open which is right: ` +
    `${listOf(sides.map(sideOf))}. Synced nodes keep serving. Compare \`lotus chain head\` with ` +
    'a block explorer, and check the version and the firewall of each node that differs from it.';
  const nodes = sides.map(({ name }) => name);
  return [{ code: 'lotus-disputed', severity: 'warning', nodes, forMs: null, text }];
}

/** Only nodes that tell their upgrades are compared. Once the epoch has come, the chains differ. */
function missedUpgrade(node: ChainNode, all: readonly ChainNode[]): Incident[] {
  const { name, genesis, upgrades, command } = node;
  if (upgrades === undefined || genesis === null) return [];
  const peers = all.filter((one) => one.genesis === genesis);
  const now = Math.max(...peers.map(({ height, epochsBehind }) => height + epochsBehind));
  const [epoch] = peers
    .flatMap((one) => one.upgrades?.heights ?? [])
    .filter((height) => height > now && !upgrades.heights.includes(height))
    .sort((a, b) => a - b);
  if (epoch === undefined) return [];
  const knowers = peers.filter((one) => one.upgrades?.heights.includes(epoch));
  const text =
    `Lotus on ${name} does not know the network upgrade at epoch ${epoch}, which is due in ` +
    `${spanOf((epoch - now) * upgrades.epochMs)} according to ` +
    `${listOf(knowers.map((one) => one.name))}. A node that misses an upgrade leaves the chain. ` +
    `Install the current release before then, and check it with ${command('daemon status lotus')}.`;
  return [{ code: upgradeCode, severity: 'warning', nodes: [name], forMs: null, text }];
}

export const chainIncidents = (nodes: readonly ChainNode[]): Incident[] => [
  ...halt(nodes),
  ...dispute(nodes),
  ...nodes.flatMap((node) => ofNode(node, nodes)),
  ...nodes.flatMap((node) => missedUpgrade(node, nodes)),
];
