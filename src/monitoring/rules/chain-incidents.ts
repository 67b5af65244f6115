/** The incidents of the members' Filecoin nodes. Each member gossips the state of its own. */
import { listOf, plural } from '../../base/words.ts';
import type { Answer } from '../../wire/answers/answer.ts';
import type { ChainReport } from '../../wire/chain-report.ts';
import { chainStateText, heightText } from '../../wording/chain-text.ts';

type Incident = Answer<'Incident'>;

export interface ChainNode extends ChainReport {
  readonly name: string;
  /** Formats a command that reaches this member's daemon. */
  readonly command: (words: string) => string;
}

function remedyOf({ state, network, height, addresses, command }: ChainNode): string | null {
  const status = command('daemon status lotus');
  if (state === 'other-network')
    return `It follows ${network}. Check its program and its settings with ${status}.`;
  if (state === 'silent') return `Run ${status}.`;
  if (state !== 'stuck' && state !== 'forked') return null;
  const isManagedLotus = addresses.length > 0;
  if (!isManagedLotus) return `Check its version, its peers and its log; run ${status}.`;
  const renew = command('daemon renew lotus');
  if (height === 0) return `It needs a snapshot: run ${renew}.`;
  return (
    `If this lasts, check its version, its firewall and ${command('daemon logs lotus')}. ` +
    `${renew} gives it the chain of the others.`
  );
}

function ofNode(node: ChainNode): Incident[] {
  const { name, state, height, epochsBehind } = node;
  const remedy = remedyOf(node);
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

function dispute(all: readonly ChainNode[]): Incident[] {
  const sides = all.filter(({ state }) => state === 'disputed');
  if (sides.length === 0) return [];
  const heads = sides.map(({ name, network, height }) => `${name} (${network}, height ${height})`);
  const text =
    `The members' Filecoin chains differ, and no majority says whether that of ${listOf(heads)} ` +
    'is right. All keep serving. Compare `lotus chain head` with a block explorer, and run ' +
    '`bellwether daemon renew lotus --from SNAPSHOT` on the node that is wrong.';
  const nodes = sides.map(({ name }) => name);
  return [{ code: 'lotus-disputed', severity: 'warning', nodes, forMs: null, text }];
}

export const chainIncidents = (nodes: readonly ChainNode[]): Incident[] => [
  ...halt(nodes),
  ...dispute(nodes),
  ...nodes.flatMap(ofNode),
];
