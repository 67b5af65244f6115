/** Says in one sentence why a pin has fewer verified copies than it wants. */

import type { Ms, PeerId } from '#base/brand.ts';
import { withoutCode } from '#base/error.ts';
import { fits } from '#base/wire/files/pin-rule.ts';
import { shownStatusOf } from '#base/wire/replication/network-status.ts';
import { unknownCopyText } from '#base/wording/copy-text.ts';
import type { CodeOf } from '#base/wording/phrases.ts';
import { clipped, listOf, plural, sizeOf, spanOf } from '#base/words.ts';
import type { Exclusion, ExclusionCode } from './action.ts';
import { causeOf, type UnknownCause } from './copy-state.ts';
import { wantedCopiesOf } from './desired-copies.ts';
import type { Cluster, Copy, PinCopies } from './pin-copies.ts';
import { exclusionsOf } from './placement.ts';
import { storedBytesOf } from './stored-size.ts';

const clausesMax = 4;
const errorCharactersMax = 160;

/** The type makes sure that every cause has its words. */
const causeText = (cause: UnknownCause): string =>
  unknownCopyText(cause satisfies CodeOf<typeof unknownCopyText>);

function copyText({ node, state }: Copy, { nowMs, graceMs }: Cluster): string {
  if (node === null) return 'has left the cluster';
  if (node.draining) return 'is being drained';
  if (state.type === 'incomplete') {
    const status = shownStatusOf(state.status);
    if (status.state === 'unavailable') return 'finds no node that has the content';
    if (status.state !== 'failed') return 'is fetching it';
    return `cannot store it (${clipped(withoutCode(status.lastError ?? ''), errorCharactersMax)})`;
  }
  const cause = causeOf(state);
  if (cause === null) return state.type === 'absent' ? causeText('behind') : 'holds no copies now';
  if (state.type !== 'unknown' || !['silent', 'store-down'].includes(cause))
    return causeText(cause);
  const leftMs: Ms = graceMs - (nowMs - state.sinceMs);
  return `${causeText(cause)}, and its copy counts as lost in ${spanOf(leftMs, Math.ceil)}`;
}

const exclusionTexts: Partial<Readonly<Record<ExclusionCode, string>>> = {
  suspect: 'is not answering',
  failed: 'is down',
  draining: 'is being drained',
  flapping: 'keeps failing and returning',
  'not-vouching': 'does not confirm its copies',
  'nearly-full': 'is nearly full',
};

function exclusionText({ code, bytesNeeded = 0 }: Exclusion): string | undefined {
  return code === 'no-room' ? `has no room for ${sizeOf(bytesNeeded)}` : exclusionTexts[code];
}

/** The nodes with the same text share a clause. */
function clausesOf(texts: readonly (readonly [PeerId, string])[], cluster: Cluster): string[] {
  return [...Map.groupBy(texts, ([, text]) => text)].map(([text, own]) => {
    const names = own.map(([peer]) => cluster.nodes.get(peer)?.name ?? 'a holder');
    return `${names.length > 1 ? 'each of ' : ''}${listOf(names.sort())} ${text}`;
  });
}

function spareClauses(states: PinCopies, cluster: Cluster, paused: boolean): string[] {
  const excluded = exclusionsOf(states, cluster, storedBytesOf(states));
  if (excluded.length < cluster.nodes.size)
    return [paused ? 'the cluster is paused' : 'the next copy waits for its turn'];
  const texts = excluded.flatMap((one) => {
    const text = exclusionText(one);
    return text === undefined ? [] : [[one.peer, text] as const];
  });
  if (texts.length > 0) return clausesOf(texts, cluster);
  const { on } = states.pin;
  return [on ? `no other node matches ${listOf(on)}` : 'there is no other node that holds copies'];
}

/** null if the pin has all its copies, and they are where its rule wants them. */
export function explainCopies(states: PinCopies, cluster: Cluster, paused: boolean): string | null {
  const { copies } = states;
  const wanted = wantedCopiesOf(states, [...cluster.nodes.values()]);
  const within = copies.filter(({ fit }) => fit !== fits.outside);
  const verified = within.filter(({ worth }) => worth === 'verified').length;
  if (verified >= wanted) return null;
  const lacking = within.filter(({ worth }) => worth !== 'verified');
  const clauses = clausesOf(
    lacking.map((copy) => [copy.peer, copyText(copy, cluster)]),
    cluster,
  );
  if (within.filter(({ worth }) => worth !== 'lost').length < wanted)
    clauses.push(...spareClauses(states, cluster, paused));
  const others = states.verified.length - verified;
  const where = others > 0 ? ` within its rule, and ${others} outside` : '';
  const apart = within.some(({ node }) => node?.draining) ? ' on nodes in service' : '';
  const has = `It has ${verified} of ${plural(wanted, 'copy', 'copies')}${apart}${where}`;
  return `${has}: ${clauses.slice(0, clausesMax).join('; ')}.`;
}
