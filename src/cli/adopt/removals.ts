/**
 * The pins that `adopt` finds gone from ipfs-cluster. One peer's list is no evidence of an unpin,
 * since the peer may lag or have lost pins in a crash. So they are named, and go only if confirmed.
 */

import type { AdoptedRemovals, Client } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import type { Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { isConfirmed } from '../prompt.ts';
import { clean } from '../table.ts';

const pageCidsMax = 300;

export type Removal = NonNullable<AdoptedRemovals['pins']>[number];

interface Removing {
  readonly keep: boolean;
  readonly confirmMany?: boolean;
  readonly dryRun?: boolean;
}

export async function removeAll(client: Client, cids: readonly string[], how: Removing) {
  const sum = { removed: 0, kept: 0, requests: 0, pins: [] as Removal[] };
  for (let at = 0; at < cids.length; at += pageCidsMax) {
    const body = { cids: cids.slice(at, at + pageCidsMax), ...how };
    const { removed, kept, requests, pins = [] } = await client.adoptRemovals({ body });
    sum.removed += removed;
    sum.kept += kept;
    sum.requests += requests;
    sum.pins.push(...pins);
  }
  return sum;
}

function sectionText(title: string, pins: readonly Removal[]): string {
  const lines = pins.map(({ cid, name }) => `  ${clean(`${cid}  ${name}`).trimEnd()}\n`);
  return pins.length === 0 ? '' : `${title}\n${lines.join('')}`;
}

export function removalsText(pins: readonly Removal[]): string {
  const unpinned = pins.filter(({ wasUnpinned }) => wasUnpinned);
  const missing = pins.filter(({ wasUnpinned }) => !wasUnpinned);
  return (
    sectionText('These were unpinned in ipfs-cluster:', unpinned) +
    sectionText("These are missing from this peer's list, which may be incomplete:", missing)
  );
}

/** With one pinset, the agents see unpins. A pin that is merely missing needs its own consent. */
async function confirmedOf(context: Context, pins: readonly Removal[]): Promise<Removal[]> {
  const { client, io, json, options } = context;
  if (options.confirmMany !== true) return [];
  const unpinned = pins.filter(({ wasUnpinned }) => wasUnpinned);
  const missing = pins.length - unpinned.length;
  if (missing === 0 || options.yes === true) return [...pins];
  if ((await client.getStatus()).content.engine !== 'ipfs-cluster') return [...pins];
  const problem = `This also removes ${plural(missing, 'pin')} that nobody saw unpinned`;
  return !json && (await isConfirmed(io, problem)) ? [...pins] : unpinned;
}

/**
 * Removes the confirmed ones of the `planned` removals, and forgets that the rest of `gone` was
 * adopted. `left` counts the removals that still wait for the operator.
 */
export async function followRemovals(
  context: Context,
  gone: readonly string[],
  planned: readonly Removal[],
): Promise<{ removed: number; kept: number; left: number }> {
  const confirmed = await confirmedOf(context, planned);
  const removable = new Set(planned.map(({ cid }) => cid));
  const staying = gone.filter((cid) => !removable.has(cid));
  const { kept } = await removeAll(context.client, staying, { keep: true });
  const cids = confirmed.map(({ cid }) => cid);
  const done = await removeAll(context.client, cids, { keep: false, confirmMany: true });
  return { removed: done.removed, kept: kept + done.kept, left: planned.length - cids.length };
}

export function unconfirmedError({ options }: Context, left: number): ExitError {
  const flags = options.confirmMany === true ? '--confirm-many --yes' : '--confirm-many';
  return new ExitError(
    'conflict',
    `${plural(left, 'pin is', 'pins are')} gone from this peer's list, and still here. A peer ` +
      'that lags or was killed lacks pins that nobody has unpinned. Check their names, and ' +
      `repeat with ${flags} to remove them, or with --keep-removed to keep them`,
  );
}
