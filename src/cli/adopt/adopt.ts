/** `adopt ipfs-cluster URL`: prints what will change, then takes the pins and removals. */

import type { Adoption, Client } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import type { TheirPin } from '#replication/adoption/their-pins.ts';
import { apiPages } from '../client/pages.ts';
import type { Context } from '../command.ts';
import { caOf } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import { clean, tableOf } from '../table.ts';
import { wrapForTerminal, wrapText } from '../terminal.ts';
import {
  type DefaultCopies,
  defaultCopiesText,
  planDefaultCopies,
  setDefaultCopies,
} from './default-copies.ts';
import {
  followRemovals,
  type Removal,
  removalsText,
  removeAll,
  unconfirmedError,
} from './removals.ts';
import { pageBytesMax, readCluster, type TheirCluster } from './their-cluster.ts';
import { idsOf, type UnseenPeer, unseenPeersOf, unseenText } from './unseen-peers.ts';

const pageEntriesMax = 300;
const listedMax = 20;

function* batchesOf(groups: Iterable<TheirPin[]>): Generator<TheirPin[]> {
  let page: TheirPin[] = [];
  let bytes = 0;
  for (const group of groups) {
    const own = Buffer.byteLength(JSON.stringify(group));
    if (page.length + group.length > pageEntriesMax || bytes + own > pageBytesMax) {
      yield page;
      page = [];
      bytes = 0;
    }
    page.push(...group);
    bytes += own;
  }
  if (page.length > 0) yield page;
}

export async function adoptedCids(client: Client): Promise<string[]> {
  const cids: string[] = [];
  for await (const page of apiPages((after) => client.listAdoptedPins({ after, limit: 1000 })))
    cids.push(...page.cids);
  return cids;
}

async function takeAll({ client, io }: Context, theirs: TheirCluster, dryRun: boolean) {
  const { peers } = await client.adoptPeers({ body: { peers: theirs.peers, dryRun } });
  const nodes = Object.fromEntries(
    peers.flatMap(({ id, node }) => (node ? [[id, node.peerId]] : [])),
  );
  const counts = { new: 0, changed: 0, same: 0, 'removed-here': 0, skipped: 0 };
  const notes: { cid: string; reason: string }[] = [];
  let done = 0;
  for (const pins of batchesOf(theirs.pins.values())) {
    const { results } = await client.adoptPins({ body: { nodes, pins, dryRun } });
    for (const { cid, outcome, notes: own } of results) {
      counts[outcome] += 1;
      notes.push(...own.map((reason) => ({ cid: theirs.pins.get(cid)?.[0]?.cid ?? cid, reason })));
    }
    done += results.length;
    if (io.watched)
      io.err(`\r\x1b[K${dryRun ? 'compared' : 'adopted'} ${done} of ${theirs.pins.size}`);
  }
  if (io.watched) io.err('\r\x1b[K');
  const { 'removed-here': removedHere, ...others } = counts;
  return { peers, ...others, removedHere, notes };
}

const peersText = (peers: Adoption['peers']): string =>
  tableOf(
    ['PEER', 'ID', 'NODE ON ITS KUBO'],
    peers.map(({ id, name, node }) => [name, id, node?.name ?? 'none']),
  );

export function listText(title: string, items: readonly { cid: string; reason: string }[]): string {
  if (items.length === 0) return '';
  const lines = items
    .slice(0, listedMax)
    .map(({ cid, reason }) => `  ${clean(`${cid}: ${reason}`)}\n`);
  const more = items.length > listedMax ? `  and ${items.length - listedMax} more\n` : '';
  return `${title}\n${lines.join('')}${more}`;
}

type Plan = Awaited<ReturnType<typeof takeAll>> &
  Pick<TheirCluster, 'refused'> & {
    readonly removed: number;
    readonly kept: number;
    readonly removals: readonly Removal[];
    readonly unseen: readonly UnseenPeer[];
    readonly defaults: DefaultCopies | null;
    /** The nodes that take no more content. */
    readonly full: readonly string[];
  };

/** ipfs-cluster lets a kubo grow beyond its StorageMax, and a node does not. */
async function fullNodes(client: Client): Promise<string[]> {
  const { nodes } = await client.getUsage({ limit: 1 });
  return nodes.filter(({ bytesFree }) => bytesFree === 0).map(({ node }) => node);
}

function fullText(full: readonly string[]): string {
  if (full.length === 0) return '';
  return wrapText(
    `No adds or new copies fit on ${full.join(', ')}. If the disk has room, raise kubo's limit ` +
      'with ipfs config Datastore.StorageMax, and restart that kubo.\n',
  );
}

function planText(plan: Plan): string {
  const rows: [number, string][] = [
    [plan.new, 'to adopt'],
    [plan.changed, 'to change'],
    [plan.removed, 'to remove, if you confirm it'],
    [plan.kept, 'to keep, although ipfs-cluster no longer lists them'],
    [plan.same, 'unchanged'],
    [plan.removedHere, 'removed here, and not brought back'],
    [plan.skipped, 'shards or expired, which need no pin'],
  ];
  const counts = rows.filter(([count], i) => count > 0 || i === 0);
  const alone = plan.peers.filter(({ node }) => node === null).length;
  const warning =
    `${plural(alone, 'peer')} without a node that holds copies: those are made anew on other ` +
    'nodes. To keep them in place, first start a master or a worker with the engine kubo on each ' +
    "machine. A leecher's follower needs nothing.\n";
  return (
    `${peersText(plan.peers)}\n${alone === 0 ? '' : wrapText(warning)}` +
    unseenText(plan.unseen) +
    counts.map(([count, what]) => `${String(count).padStart(7)}  ${what}\n`).join('') +
    (plan.defaults === null ? '' : wrapText(defaultCopiesText(plan.defaults))) +
    fullText(plan.full) +
    removalsText(plan.removals) +
    listText('These move with a loss:', plan.notes) +
    listText("These can't move, and stay pinned in kubo:", plan.refused)
  );
}

export async function adoptCluster(context: Context, url: string): Promise<void> {
  const { client, io, json, options, print } = context;
  const dryRun = options.dryRun === true;
  // A row that is written after this list must not be compared with an older pinset.
  const known = await adoptedCids(client);
  const authFile = options.authFile as string | undefined;
  const theirs = await readCluster(url, { authFile, ca: caOf(options, io) });
  const { isNewSource } = await client.adoptPeers({ body: { peers: theirs.peers, dryRun: true } });
  const isGone = (cid: string): boolean => !theirs.pins.has(cid) && !theirs.unread.has(cid);
  const gone = isNewSource ? [] : known.filter(isGone);
  const { refused } = theirs;
  const planned = await takeAll(context, theirs, true);
  const keep = options.keepRemoved === true;
  const removals = await removeAll(client, gone, { keep, dryRun: true });
  const unseen = unseenPeersOf(theirs, planned.peers);
  const defaults = await planDefaultCopies(client, theirs, io.env);
  const full = await fullNodes(client);
  const findings = { refused, unseen, defaults, full, removals: removals.pins };
  const plan = { ...planned, removed: removals.removed, kept: removals.kept, ...findings };
  if (!json) io.out(wrapForTerminal(planText(plan)));
  if (dryRun) return print({ dryRun, ...plan }, () => 'This was a dry run: nothing is changed.\n');

  if (unseen.length > 0 && options.confirmUnseen !== true)
    throw new ExitError(
      'conflict',
      `nothing was adopted, because these peers can't be seen: ${idsOf(unseen)}. Start them and ` +
        'their kubos, or repeat with --confirm-unseen',
    );
  // What an earlier cluster has listed must not count as gone from this one.
  if (isNewSource) await removeAll(client, known, { keep: true });
  const taken = await takeAll(context, theirs, false);
  if (defaults?.obstacle === null) await setDefaultCopies(client, defaults);
  const { left, ...ended } = await followRemovals(context, gone, removals.pins);
  print({ dryRun, ...taken, ...ended, ...findings }, () =>
    wrapText(
      `Adopted ${taken.new}, changed ${taken.changed}, removed ${ended.removed}. The nodes now ` +
        'verify their copies. Repeat this to catch up; then stop the peers and run --finish.\n',
    ),
  );
  if (left > 0) throw unconfirmedError(context, left);
  if (refused.length > 0)
    throw new ExitError('failure', `${plural(refused.length, 'pin')} can't move`);
}
