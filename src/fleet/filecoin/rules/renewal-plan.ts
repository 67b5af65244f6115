/**
 * Turns an operator's order into the plan of a renewal. No plan downloads from a host that the
 * operator has not named or configured: a public archive is only proposed, in a refusal.
 */
import { AgentError } from '#base/error.ts';
import { archiveOf } from '#base/wire/fleet/chain-archives.ts';
import type { RenewalOrder } from '#base/wire/fleet/daemon-message.ts';

/** Where a snapshot comes from, unless a member has a verified copy of it. */
export type SnapshotOrigin =
  { readonly type: 'url' | 'file'; readonly location: string } | { readonly type: 'export' };

export interface RenewalPlan {
  readonly startedAt: string;
  readonly origin: SnapshotOrigin;
  /** Names the origin among the members. */
  readonly key: string;
  /** No source is named or configured, so any member's verified file is as good as an export. */
  readonly takesAny: boolean;
  readonly force: boolean;
  /** The order needed `force` for this, so its force may not be meant to waive a check too. */
  readonly isLastSynced: boolean;
  readonly discardOld: boolean;
  /** The file stays afterwards, for the next member of a round. */
  readonly keep: boolean;
  /** The network at the time of the order. null: no node had answered. */
  readonly genesis: string | null;
  /** A node was synced then, so the snapshot must not pass for lack of one to compare with. */
  readonly hadSyncedNode: boolean;
}

export interface OrderFacts {
  /** `daemons.lotus.snapshot`. */
  readonly setting: string | undefined;
  readonly genesis: string | null;
  readonly hasDonor: boolean;
  readonly hasSyncedNode: boolean;
}

export const nothingToCompare = "no node is synced, so the snapshot's branch is not checked";

const isUrl = (text: string): boolean => /^https?:\/\//.test(text) && URL.canParse(text);

/** Leaves out the secrets of a URL. */
export function originText(origin: SnapshotOrigin): string {
  if (origin.type === 'export') return "a member's export";
  if (origin.type === 'file') return origin.location;
  const url = new URL(origin.location);
  return `${url.origin}${url.pathname}`;
}

/** `source` says where the snapshot comes from. */
export function confirmationError(source: string, facts: OrderFacts): AgentError {
  const text =
    `a renewal replaces the chain store with a snapshot from ${source}, and deletes all chain ` +
    'history that the snapshot lacks';
  const warning = facts.hasSyncedNode ? '' : ` (${nothingToCompare})`;
  return new AgentError('needs-confirmation', `${text}${warning}`);
}

function urlOrigin(location: string): SnapshotOrigin {
  const { username, password } = new URL(location);
  try {
    decodeURIComponent(`${username}:${password}`);
  } catch {
    throw new AgentError('bad-request', "the URL's login is not percent-encoded; write % as %25");
  }
  return { type: 'url', location };
}

function originNamed(from: string): SnapshotOrigin {
  if (isUrl(from)) return urlOrigin(from);
  if (from.startsWith('/')) return { type: 'file', location: from };
  throw new AgentError('bad-request', 'from: it takes an absolute path, or an http(s) URL');
}

export function chooseOrigin(order: RenewalOrder, facts: OrderFacts): SnapshotOrigin {
  const { setting, hasDonor } = facts;
  if (order.from !== null && order.fromMember)
    throw new AgentError('bad-request', 'from and fromMember exclude each other');
  if (order.from !== null) return originNamed(order.from);
  // A file in the setting served the first start, and is old by now.
  if (!order.fromMember && setting !== undefined && isUrl(setting)) return originNamed(setting);
  const archive = order.fromMember ? undefined : archiveOf(facts.genesis);
  // A confirmation covers a member's export, but not a download that the order does not name.
  const exports = order.confirm && hasDonor && archive?.exportMemoryBytes === null;
  if (archive !== undefined && !exports) throw confirmationError(archive.url, facts);
  if (hasDonor) return { type: 'export' };
  throw new AgentError(
    'conflict',
    'no other member reports a synced Lotus with an undisputed chain; use --from',
  );
}
