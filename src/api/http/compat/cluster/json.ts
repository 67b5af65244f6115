/** Converts between our pins and the options and JSON of ipfs-cluster's REST API. */

import { AgentError } from '#base/error.ts';
import { parseDuration } from '#base/units.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { type Copies, copiesOf } from '#cluster/catalog/pins/pin-request.ts';
import type { ShownPin, StoredPin } from '#files/pins/listing.ts';
import type { MemberRow } from '#fleet/status/status-document.ts';
import * as labelling from '#replication/adoption/metadata-labels.ts';
import type { OptionRules, Options } from '../options.ts';
import type { ListedPin } from '../users-pins.ts';

const everywhere = -1;
const never = '0001-01-01T00:00:00Z';

/** ipfs-cluster's own words. It sends them with status 500. */
export const factorsReversed = 'cluster.replication_factor_min is larger than max';

export const pinRules: OptionRules = {
  known: [
    'name',
    'replication*',
    'expire-at',
    'expire-in',
    'meta-*',
    'origins',
    'shard-size',
    'user-allocations',
  ],
  fixed: { mode: ['recursive'] },
};

export function expiryOf(options: Options): Pick<PinFields, 'expiresAt' | 'expiresInMs'> {
  const expiresAt = options.text('expire-at');
  const duration = options.text('expire-in');
  if (expiresAt !== undefined && expiresAt !== never) return { expiresAt };
  if (duration === undefined) return {};
  const expiresInMs = parseDuration(duration);
  if (expiresInMs !== null) return { expiresInMs };
  throw new AgentError('bad-request', `expire-in takes a duration such as 36h, not ${duration}`);
}

function labelsIn(options: Options): Record<string, string> {
  const { labels, lost } = labelling.labelsOf(options.prefixed('meta-'));
  if (lost[0] === undefined) return labels;
  const { labelsMax, keyCharactersMax, valueCharactersMax } = labelling;
  throw new AgentError(
    'bad-request',
    `the metadata ${lost[0].slice(0, 80)} does not fit: a pin has ${labelsMax} labels, with keys ` +
      `of ${keyCharactersMax} characters, and a value takes one for each ${valueCharactersMax}`,
  );
}

/** As in ipfs-cluster, the request replaces every field of an existing pin. */
export function policyIn(options: Options, usual: Copies): PinFields {
  const both = options.integer('replication');
  const min = both ?? options.integer('replication-min');
  const max = both ?? options.integer('replication-max');
  if (min && max && min > max) throw new AgentError('bad-request', factorsReversed);
  const isEverywhere = max === everywhere || (min === everywhere && !max);
  const asked = {
    min: min === everywhere ? undefined : min || undefined,
    max: isEverywhere ? copiesMax : max || undefined,
  };
  const expiry = expiryOf(options);
  return {
    name: options.text('name') ?? '',
    ...copiesOf(asked, usual),
    labels: labelsIn(options),
    ...(Object.keys(expiry).length === 0 ? { expiresAt: null } : expiry),
  };
}

const metadataOf = ({ labels }: Pick<StoredPin, 'labels'>) =>
  Object.keys(labels).length === 0 ? null : labelling.metadataIn(labels);

const isOnEveryPeer = ({ max, on }: Pick<StoredPin, 'max' | 'on'>): boolean =>
  max === copiesMax && on === undefined;

export function pinJson(pin: ListedPin) {
  const isEverywhere = isOnEveryPeer(pin);
  return {
    replication_factor_min: isEverywhere ? everywhere : pin.min,
    replication_factor_max: isEverywhere ? everywhere : pin.max,
    name: pin.name,
    mode: pin.isDirect ? 'direct' : 'recursive',
    shard_size: 0,
    user_allocations: null,
    expire_at: pin.expiresAtMs === null ? never : new Date(pin.expiresAtMs).toISOString(),
    metadata: metadataOf(pin),
    pin_update: null,
    origins: [],
    cid: pin.given,
    type: 'pin',
    allocations: isEverywhere ? [] : pin.allocation.peers,
    max_depth: pin.isDirect ? 0 : -1,
    reference: null,
    timestamp: new Date(pin.createdAtMs).toISOString(),
  };
}

const errors = ['cluster_error', 'pin_error', 'unpin_error'];
const queued = ['pin_queued', 'unpin_queued'];
const others = ['pinned', 'pinning', 'unpinning', 'unpinned', 'remote', 'sharded'];

/** The states that a filter matches; null for all. */
export function statesIn(filter: string | undefined): ReadonlySet<string> | null {
  if (filter === undefined || filter === 'undefined') return null;
  const known = [...errors, ...queued, ...others, 'unexpectedly_unpinned'];
  const states = filter.split(/\s*,\s*/).flatMap((word) => {
    if (word === 'error') return errors;
    if (word === 'queued') return queued;
    if (known.includes(word)) return word;
    throw new AgentError('bad-request', `invalid filter value ${word}`);
  });
  return new Set(states);
}

/** A first attempt may fail only because no source has the content yet. */
const attemptsBeforeError = 2;

function stateOf(pin: ShownPin, { peerId, state }: MemberRow): { status: string; error: string } {
  const copy = pin.copies.find((each) => each.peerId === peerId);
  const as = (status: string, error = '') => ({ status, error });
  if (copy?.verified === true) return as('pinned');
  // Clients that wait would take a pin that is remote everywhere for done.
  if (pin.allocations.length === 0) return as('pin_queued');
  if (!pin.allocations.includes(peerId)) return as('remote');
  if (pin.checking === null) return as('cluster_error', 'no leader knows the state of this copy');
  if (state === 'failed') return as('cluster_error', 'the node is down');
  if (!copy?.status || copy.status.state === 'queued') return as('pin_queued');
  const { state: own, attempts, lastError } = copy.status;
  const hasFailed = own === 'failed' || (own === 'unavailable' && attempts >= attemptsBeforeError);
  return hasFailed ? as('pin_error', lastError ?? own) : as('pinning');
}

/** `pin` is null for a CID that is not pinned. */
export function statusJson(cid: string, pin: ShownPin | null, peers: readonly MemberRow[]) {
  const rowOf = (peer: MemberRow) => {
    const status = pin?.copies.find((copy) => copy.peerId === peer.peerId)?.status;
    return {
      peername: peer.name,
      ipfs_peer_id: peer.peerId,
      ...(pin === null ? { status: 'unpinned', error: '' } : stateOf(pin, peer)),
      timestamp: new Date(status?.sinceMs || (pin?.createdAt ?? Date.now())).toISOString(),
      attempt_count: status?.state === 'pinned' ? 0 : (status?.attempts ?? 0),
      priority_pin: false,
    };
  };
  return {
    cid,
    name: pin?.name ?? '',
    allocations: pin === null || isOnEveryPeer(pin) ? [] : pin.allocations,
    origins: [],
    created: pin?.createdAt ?? never,
    metadata: pin && metadataOf(pin),
    peer_map: Object.fromEntries(peers.map((peer) => [peer.peerId, rowOf(peer)])),
  };
}
