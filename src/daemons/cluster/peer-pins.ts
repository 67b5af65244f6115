/**
 * What the probes know about the pins of an ipfs-cluster peer. Its queue, which holds the pins that
 * have failed or are in progress, is cheap to ask for, and is read every few seconds. The whole
 * listing is expensive. It rests for as long as nothing suggests that it has changed.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Ms } from '#base/brand.ts';
import { plural } from '#base/words.ts';
import type { Finding, Problem } from '../api.ts';
import { type DaemonClient, type Endpoint, withClient } from '../daemon-client.ts';
import { findKuboPin } from '../kubo/kubo-pins.ts';
import { wantedBlocks } from '../kubo/kubo-rpc.ts';
import { restAfterListing } from '../listing-pace.ts';
import { createAbandonWatch } from './abandoned-pins.ts';
import { createPinProbe } from './pin-probe.ts';
import { createStallWatch } from './pin-stalls.ts';
import { askId, type ClusterId, countsOf, lost, ownPins, ownQueue, ownState } from './rest.ts';

/** With this many pins confirmed as lost, the others are taken to be lost too. */
const confirmedMax = 100;
const namedMax = 20;
const wantsMsMax: Ms = 5000;

type States = ReadonlyMap<string, string>;
type Counts = readonly [state: string, count: number][];

interface Listing {
  readonly states: States;
  readonly counts: Counts;
  readonly problems: readonly Problem[];
  readonly atMs: Ms;
}

interface Queue {
  readonly counts: Counts;
  readonly pinning: readonly string[];
  readonly problems: readonly Problem[];
}

export interface PeerPins {
  /** As of the last whole listing; null: none has arrived. */
  readonly states: States | null;
  readonly counts: Counts;
  /** The last listing has not failed. */
  readonly isListed: boolean;
  /** The listing's age, such as ` 4 s ago`; empty without one. */
  readonly ageText: string;
  readonly facts: Finding['facts'];
  readonly problems: readonly Problem[];
}

export interface PeerPinsWatch {
  /** Asks for the peer's id. Without an answer, it or its kubo may be restarting. */
  identify(client: DaemonClient, expected: string | null, signal: AbortSignal): Promise<ClusterId>;
  probe(client: DaemonClient, id: ClusterId): Promise<PeerPins>;
  /** Ends the rest of the whole listing. */
  hurry(): void;
}

function cidsIn(states: States, wanted: string): string[] {
  const cids: string[] = [];
  for (const [cid, state] of states) if (state === wanted) cids.push(cid);
  return cids;
}

function failedProblems(states: States, counts: Counts): Problem[] {
  return counts.map(([state, count]) => {
    // The peer's order is random, and the text should not change with it.
    const example = cidsIn(states, state).reduce((least, cid) =>
      cid.localeCompare(least) < 0 ? cid : least,
    );
    const which = count === 1 ? `: ${example}` : `, such as ${example}`;
    const text = `${plural(count, 'pin is', 'pins are')} in the state ${state}${which}`;
    return { code: 'pins-failed', text };
  });
}

/** Whether these pins failed for another reason than content that nobody has. */
export const isBrokenOff = ({ code, text }: Problem): boolean =>
  code === 'pins-failed' && [lost, 'unpin_error'].some((state) => text.includes(`state ${state}`));

function stalledProblems(stalled: readonly string[], counts: Counts): Problem[] {
  if (stalled.length === 0) return [];
  const queued = counts.find(([state]) => state === 'pin_queued')?.[1] ?? 0;
  const waiting = queued === 0 ? '' : `, and ${plural(queued, 'other waits', 'others wait')}`;
  const named = [...stalled.slice(0, namedMax), ...(stalled.length > namedMax ? ['…'] : [])];
  const count = plural(stalled.length, 'pin makes', 'pins make');
  return [{ code: 'pins-stalled', text: `${count} no progress${waiting}: ${named.join(' ')}` }];
}

/** ipfs-cluster 1.1 lists every direct pin as lost. Its answer about a single pin is right. */
async function listWhole(
  client: DaemonClient,
  own: string,
  signal: AbortSignal,
  onPart: () => void,
): Promise<Listing> {
  const atMs = Date.now();
  const states = await ownPins(client, own, signal, onPart);
  let confirmed = 0;
  for (const cid of cidsIn(states, lost)) {
    const state = await ownState(client, cid, signal);
    onPart();
    if (state === 'unpinned') states.delete(cid);
    else states.set(cid, state);
    if (state === lost) confirmed += 1;
    if (confirmed === confirmedMax) break;
  }
  const counts = countsOf(states.values());
  const ofLost = counts.filter(([state]) => state === lost);
  return { states, counts, problems: failedProblems(states, ofLost), atMs };
}

/** The queue does not show when a lost pin is back, so a listing with one does not rest. */
function restMsAfter(listing: Listing, before: Listing | null): Ms {
  const isSteady =
    listing.problems.length === 0 && isDeepStrictEqual(listing.counts, before?.counts);
  return isSteady ? restAfterListing(listing.states.size) : 0;
}

/** `kubo` returns the endpoint of this node's kubo, or null if the agent knows none. */
export function watchPeerPins(kubo: () => Endpoint | null = () => null): PeerPinsWatch {
  const stalledOf = createStallWatch();
  const abandonedOf = createAbandonWatch(kubo);
  const whole = createPinProbe(listWhole, restMsAfter);
  let last: Queue | null = null;
  let finishedUnpins = new Set<string>();

  async function wantedInKubo(): Promise<string[]> {
    const endpoint = kubo();
    if (endpoint === null) return [];
    const signal = AbortSignal.timeout(wantsMsMax);
    // kubo's own probe reports why it does not answer.
    return withClient(endpoint, (client) => wantedBlocks(client, signal)).catch(() => []);
  }

  /** The peer shows a failed unpin until it restarts, also once its pin has left kubo. */
  async function dropFinishedUnpins(states: Map<string, string>, signal: AbortSignal) {
    const failed = cidsIn(states, 'unpin_error');
    const endpoint = kubo();
    finishedUnpins = new Set(failed.filter((cid) => finishedUnpins.has(cid)));
    const open = failed.filter((cid) => !finishedUnpins.has(cid)).slice(0, confirmedMax);
    async function lookUp(client: DaemonClient): Promise<void> {
      for (const cid of open) {
        const pin = await findKuboPin(client, cid, signal);
        if (pin === null || pin.name !== '') finishedUnpins.add(cid);
      }
    }
    // kubo's own probe reports why it does not answer.
    if (endpoint !== null && open.length > 0) await withClient(endpoint, lookUp).catch(() => null);
    for (const cid of finishedUnpins) states.delete(cid);
  }

  const queue = createPinProbe(async (client, own, signal, onPart): Promise<Queue> => {
    const states = await ownQueue(client, own, signal, onPart);
    await dropFinishedUnpins(states, signal);
    const counts = countsOf(states.values());
    const pinning = cidsIn(states, 'pinning').sort();
    const wanted = pinning.length === 0 ? [] : await wantedInKubo();
    const stalled = stalledOf({ pinning, wanted }, performance.now());
    const failed = counts.filter(([state]) => state.includes('error'));
    const problems = [
      ...stalledProblems(stalled, counts),
      ...failedProblems(states, failed),
      ...(await abandonedOf(pinning)),
    ];
    if (!isDeepStrictEqual([counts, pinning], [last?.counts, last?.pinning])) whole.hurry();
    last = { counts, pinning, problems };
    return last;
  });

  return {
    hurry: whole.hurry,
    identify: async (client, expected, signal) => {
      const id = await askId(client, expected, signal).catch((thrown: unknown) => {
        whole.hurry();
        throw thrown;
      });
      if (id.ipfs.error !== '') whole.hurry();
      return id;
    },
    probe: async (client, { id, ipfs }) => {
      const [queued, listed] = await Promise.all([
        queue.probe(client, id),
        whole.probe(client, id),
      ]);
      const listing = listed.pins;
      const ageS = listing && Math.max(0, Math.round((Date.now() - listing.atMs) / 1000));
      // Without its kubo it lists nothing, which is no second problem.
      const unlisted = ipfs.error === '' ? [...listed.problems, ...queued.problems] : [];
      return {
        states: listing?.states ?? null,
        counts: listing?.counts ?? [],
        isListed: listed.problems.length === 0,
        ageText: ageS === null ? '' : ` ${ageS} s ago`,
        facts: {
          counted_at: listing && new Date(listing.atMs).toISOString(),
          counted_seconds_ago: ageS,
        },
        problems: [
          ...(queued.pins?.problems ?? []),
          ...(listing?.problems ?? []),
          ...unlisted.slice(0, 1),
        ],
      };
    },
  };
}
