/** Converts between the pins of ipfs-cluster and ours. */
import { hash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import type { ClusterPinRow, Digests } from '#cluster/catalog/fleet/cluster-pins.ts';
import { givenLabel } from '#cluster/catalog/pins/given-cid.ts';
import { dateLabel } from '#cluster/catalog/pins/pin-date.ts';
import { type Copies, copiesOf, type PinPolicy } from '#cluster/catalog/pins/pin-request.ts';
import { cidText, pinnableCid, rawCode, wantedCid } from '#content/ipld/cid-text.ts';
import { type ClusterAllocation, isOurs, markName } from '#daemons/cluster/rest.ts';
import { labelsOf, metadataIn, piecesOf } from './metadata-labels.ts';

export type TheirPin = ClusterAllocation;

export const everywhere = -1;
/** Holds the CID of a direct pin. */
export const directLabel = 'ipfs-cluster.direct';

const nameCharactersMax = 512;

export const isSharded = ({ type }: TheirPin): boolean => type === 'meta-pin';
/** A shard, or the list of a file's shards. */
export const isPart = ({ type }: TheirPin): boolean =>
  type === 'shard-pin' || type === 'clusterdag-pin';
/** A shard's mode shows its depth, which kubo ignores. */
export const isDirect = (pin: TheirPin): boolean =>
  pin.mode === 'direct' && !isSharded(pin) && pin.type !== 'shard-pin';

/**
 * The CID of our pin for theirs. Our pins are recursive, so a direct one becomes a pin of the same
 * block as raw bytes, which has no links. Throws `bad-request` for a CID that we cannot hold.
 */
export function ourCidOf(pin: TheirPin): CidText {
  const cid = pinnableCid(pin.cid, 'the CID');
  return cidText(isDirect(pin) ? CID.createV1(rawCode, cid.multihash) : cid);
}

/** The CID of our pin for a kubo pin; null if the text is no CID that we can hold. */
export function heldCidOf(text: string, direct: boolean): CidText | null {
  const cid = wantedCid(text);
  return cid && cidText(direct ? CID.createV1(rawCode, cid.multihash) : cid);
}

/** The CID of the same block as raw bytes. */
export const rawCidOf = (text: string): CidText | null => heldCidOf(text, true);

/**
 * Whether their Pinning Service API may have made the pin. It leaves no mark, but it sets no
 * expiry, and no shard size as `ipfs-cluster-ctl add` does.
 */
export const mayBeRequest = (pin: TheirPin): boolean =>
  pin.shard_size === 0 &&
  pin.type === 'pin' &&
  !isDirect(pin) &&
  !isOurs(pin) &&
  expiresAtMsOf(pin) === null;

/** Null for a CID that we cannot hold. */
export function adoptableCidOf(pin: TheirPin): CidText | null {
  try {
    return ourCidOf(pin);
  } catch {
    return null;
  }
}

/** ipfs-cluster stores whole seconds. */
const msOf = (time: string | null | undefined): Ms =>
  Math.max(0, Math.floor((Date.parse(time ?? '') || 0) / 1000) * 1000);

export const writtenAtMsOf = ({ timestamp }: TheirPin): Ms => msOf(timestamp);
export const expiresAtMsOf = ({ expire_at }: TheirPin): Ms | null => msOf(expire_at) || null;

/** Of the entries for one pin, the newest that a user made. The mirror's may be a twin of it. */
export const primaryOf = (entries: readonly TheirPin[]): TheirPin | undefined =>
  [...entries].sort(
    (a, b) =>
      Number(isOurs(a)) - Number(isOurs(b)) ||
      writtenAtMsOf(b) - writtenAtMsOf(a) ||
      (a.cid < b.cid ? -1 : 1),
  )[0];

const sorted = (record: Readonly<Record<string, string>>): [string, string][] =>
  Object.entries(record).sort(([a], [b]) => (a < b ? -1 : 1));

/** Without the mirror's mark. */
export const metadataOf = ({ metadata }: TheirPin): Record<string, string> =>
  Object.fromEntries(sorted(metadata ?? {}).filter(([key]) => key !== markName));

const nameOf = ({ name }: TheirPin): string => piecesOf(name, nameCharactersMax)[0] ?? '';

/** `notes` say what does not arrive as it is. */
export function adoptedPolicyOf(
  pin: TheirPin,
  usual: Copies,
): { policy: PinPolicy; notes: string[] } {
  const { labels, lost } = labelsOf(metadataOf(pin));
  const factor = (given: number): number | undefined =>
    given > 0 ? Math.min(given, copiesMax) : undefined;
  const isEverywhere = pin.replication_factor_max === everywhere;
  const max = isEverywhere ? copiesMax : factor(pin.replication_factor_max);
  const name = nameOf(pin);
  const isWrapped = isDirect(pin) && ourCidOf(pin) !== pin.cid;
  const policy = {
    name,
    ...copiesOf({ min: factor(pin.replication_factor_min), max }, usual),
    labels: isWrapped ? { ...labels, [directLabel]: pin.cid } : labels,
    expiresAtMs: expiresAtMsOf(pin),
  };
  const notes = lost.map((key) => `its metadata ${key.slice(0, 80)} does not fit into labels`);
  if (name !== pin.name) notes.push(`its name is cut to ${nameCharactersMax} characters`);
  return { policy, notes };
}

/** The labels of a new pin, with the date of theirs. */
export function withDate(labels: PinPolicy['labels'], theirs: TheirPin): PinPolicy['labels'] {
  const atMs = writtenAtMsOf(theirs);
  return atMs === 0 ? labels : { ...labels, [dateLabel]: `${atMs}` };
}

/** Our labels as their metadata. It keeps what they have and our labels could not hold. */
function metadataFor(labels: PinPolicy['labels'], theirs: TheirPin): Record<string, string> {
  const own = new Map(Object.entries(metadataIn(labels)));
  own.delete(givenLabel);
  own.delete(dateLabel);
  own.delete(directLabel);
  const old = metadataOf(theirs);
  for (const key of labelsOf(old).lost) if (!own.has(key)) own.set(key, old[key] ?? '');
  return Object.fromEntries(own);
}

/** ipfs-cluster's pin with our name, labels and expiry, and these factors. */
export const withPolicy = (theirs: TheirPin, ours: PinPolicy, { min, max }: Copies): TheirPin => ({
  ...theirs,
  name: ours.name === nameOf(theirs) ? theirs.name : ours.name,
  replication_factor_min: min,
  replication_factor_max: max,
  metadata: metadataFor(ours.labels, theirs),
  expire_at: ours.expiresAtMs === null ? null : new Date(ours.expiresAtMs).toISOString(),
});

const digest = (value: unknown): string =>
  hash('sha256', JSON.stringify(value), 'base64url').slice(0, 11);

export const digestsOf = (pin: TheirPin): Digests => ({
  name: digest(pin.name),
  copies: `${pin.replication_factor_min} ${pin.replication_factor_max}`,
  labels: digest(sorted(metadataOf(pin))),
  expiry: `${expiresAtMsOf(pin) ?? ''}`,
});

/** The root of a sharded file is pinned in no kubo. */
export const entriesOf = (listed: readonly TheirPin[]): ClusterPinRow['entries'] =>
  listed
    .filter((pin) => !isSharded(pin))
    .map((pin) => ({
      cid: pin.cid,
      direct: isDirect(pin),
      peers: pin.allocations?.length ? [...pin.allocations].sort() : null,
    }))
    .sort((a, b) => (a.cid < b.cid ? -1 : 1));
