/**
 * The rules for making, changing and removing a pin, as pure functions from the present rows and a
 * request to a command. Every API's request ends here, whether it names a CID or brings content.
 */
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { validated } from '#base/validation.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { type PinFields, pinFieldsSchema } from '#base/wire/files/pin-fields.ts';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import { givenLabel, withGiven } from '#cluster/catalog/pins/given-cid.ts';
import { type Holds, handToHolders } from '#cluster/catalog/pins/holds.ts';
import { withDateOf } from '#cluster/catalog/pins/pin-date.ts';
import {
  type Copies,
  copiesNeeded,
  type PinPut,
  type PinRequest,
  pinPut,
  unlessPinned,
} from '#cluster/catalog/pins/pin-request.ts';
import { type Fleet, placementOf, type RuleRequest } from './placement.ts';

/** An expiry this soon counts as a removal for the guard against removing many pins. */
const soonMs: Ms = 3_600_000;

export interface PinTarget {
  readonly cid: CidText;
  /** The CID as the user wrote it. */
  readonly spelling: string;
}

/** The fields of a request after their checks. One that is undefined keeps its value. */
export interface WantedPin
  extends RuleRequest,
    Pick<PinRequest, 'name' | 'labels' | 'expiresAtMs'> {
  readonly endsSoon?: boolean;
  /** An existing pin stays as it is, whatever the other fields say. */
  readonly keepsExisting?: boolean;
}

interface Conditional {
  /** The version that the pin must have; 0 if it must not exist. */
  readonly expectedVersion?: LogIndex | null | undefined;
}

export interface PinChange extends Conditional, PinTarget {
  readonly action: 'pin';
  readonly wanted: WantedPin;
  /** Set if the pin was given as `@NAME`. Its copies and its rule are then the name's too. */
  readonly ofName?: string | undefined;
  /** Whether it was given as `@NAME` or by a path. */
  readonly isDerived?: boolean;
  /** Known if the content was just stored. */
  readonly size?: { readonly bytes: number; readonly blocks: number };
}

export interface UnpinChange extends Conditional {
  readonly action: 'unpin';
  readonly cid: CidText;
  /** Set if the pin was given as `@NAME`, and is that name's current version. */
  readonly ofName?: string | undefined;
}

export type Change = PinChange | UnpinChange;

export interface Planned {
  readonly holds: Holds;
  readonly command: SimpleCommand | AgentError;
  /** These go with the command: they give a name its copies and rule, or end a public mark. */
  readonly further?: readonly SimpleCommand[];
}

export interface Facts extends Fleet {
  /** The number of users' pins; null if the guard is not to count these removals. */
  readonly pinCount: number | null;
  readonly wallMs: Ms;
}

function expiryOf(
  { expiresAt, expiresInMs }: PinFields,
  clusterWallMs: () => Ms,
): Pick<WantedPin, 'expiresAtMs' | 'endsSoon'> {
  if (expiresInMs !== undefined) {
    if (expiresAt === undefined)
      return { expiresAtMs: clusterWallMs() + expiresInMs, endsSoon: expiresInMs < soonMs };
    throw wrongField('body.expiresInMs', expiresInMs, 'It takes the place of expiresAt: give one');
  }
  if (typeof expiresAt !== 'string') return { expiresAtMs: expiresAt };
  const expiresAtMs = Date.parse(expiresAt);
  const nowMs = clusterWallMs();
  if (expiresAtMs > nowMs) return { expiresAtMs, endsSoon: expiresAtMs < nowMs + soonMs };
  const takes =
    `It takes a time to come (it is ${new Date(nowMs).toISOString()} in this cluster), or null ` +
    'for a pin that stays. To remove a pin, DELETE it';
  throw wrongField('body.expiresAt', expiresAt, takes);
}

/** Where an API takes a pin's fields from. A refusal names the field with it. */
export type FieldPlace = 'body' | 'query' | 'pin';

/** Checks what needs no row. Throws `bad-request`. */
export function wantedPinOf(
  fields: PinFields,
  place: FieldPlace,
  clusterWallMs: () => Ms,
): WantedPin {
  const { name, min, max, on, everywhere, labels } = validated(pinFieldsSchema, fields, place);
  if (min !== undefined && max !== undefined && min > max)
    throw wrongField(`${place}.min`, min, `It takes at most max, here ${max}`);
  return { name, min, max, on, everywhere, labels, ...expiryOf(fields, clusterWallMs) };
}

/** Whether the change removes its pin, or gives it a time at which it goes. */
export const endsPin = (change: Change): boolean =>
  change.action === 'unpin' ||
  (typeof change.wanted.expiresAtMs === 'number' && !change.wanted.keepsExisting);

/** The names, and the number of shares, that a removal leaves the pin to. */
export interface Kept {
  readonly keptFor?: readonly string[];
  readonly keptForShares?: number;
}

export const keptFor = ({ pin, names, shares }: Holds): Kept => ({
  ...(pin !== null && names.length > 0 && { keptFor: names }),
  ...(pin !== null && shares > 0 && { keptForShares: shares }),
});

/** The command that makes a pin for a name or a pinning request, which has none yet. */
export const newPin = ({ cid, spelling }: PinTarget, request: PinRequest, usual: Copies): PinPut =>
  withGiven(pinPut(cid, request, {}, usual), spelling);

function putOf(change: PinChange, { pin }: Holds, facts: Facts): PinPut {
  const { cid, spelling, wanted, size, ofName } = change;
  // An edit may release the name's state before this entry, and its holders then drop it.
  const expectedVersion = change.expectedVersion ?? (ofName && pin ? pin.version : null);
  const { name, expiresAtMs, keepsExisting } = wanted;
  const labels = wanted.labels && withDateOf(pin?.labels, wanted.labels);
  const request = { name, labels, expiresAtMs, ...placementOf(wanted, pin, facts) };
  const put = pinPut(cid, request, { ...size, expectedVersion }, facts.usual);
  // New labels replace the one that holds the spelling.
  const earlier = labels === undefined ? undefined : pin?.labels[givenLabel];
  const isNamedLikeUpload = name === temporaryName && !keepsExisting;
  const marked =
    isNamedLikeUpload || pin?.kind === 'user' ? { ...put, kind: 'user' as const } : put;
  return withGiven(keepsExisting ? unlessPinned(marked) : marked, earlier ?? spelling);
}

/**
 * A command that ends a pin expects the version that was read, since a name that takes hold of the
 * pin changes that. Throws `bad-request`, `not-found` or `conflict`.
 */
export function planChange(change: Change, holds: Holds, facts: Facts): SimpleCommand {
  const { cid, expectedVersion = null } = change;
  const { pin, names, shares } = holds;
  const command: PinPut | Extract<SimpleCommand, { type: 'pin.rm' }> =
    change.action === 'pin'
      ? putOf(change, holds, facts)
      : { type: 'pin.rm', cid, expectedVersion };
  const version = pin?.version ?? 0;
  // The catalog refuses a version that the caller has got wrong.
  if (!endsPin(change) || (expectedVersion ?? version) !== version) return command;
  if (pin === null && change.action === 'unpin') throw new AgentError('not-found', `no pin ${cid}`);
  if (pin !== null && (names.length > 0 || shares > 0)) {
    if (change.action === 'unpin') return handToHolders(holds);
    if (names.length === 0)
      throw new AgentError('conflict', `pin ${cid} cannot expire while a share holds it`);
    const others = names.length > 1 ? ` and ${names.length - 1} more` : '';
    const text = `pin ${cid} cannot expire while it is a version of @${names[0]}${others}`;
    throw new AgentError('conflict', text);
  }
  const isCounted = facts.pinCount !== null && pin !== null && endsSooner(change, pin, facts);
  return { ...command, expectedVersion: version, ...(isCounted && { ofPins: facts.pinCount }) };
}

/** Whether the pin goes now or soon, and would have lasted longer. */
function endsSooner(change: Change, pin: PinRequest, { wallMs }: Facts): boolean {
  const lastsUntilMs = pin.expiresAtMs ?? Infinity;
  if (change.action === 'unpin') return lastsUntilMs > wallMs;
  const { endsSoon = false, expiresAtMs } = change.wanted;
  return endsSoon && lastsUntilMs > (expiresAtMs ?? Infinity);
}

export interface Replicated {
  readonly min: number;
  readonly allocations: readonly unknown[];
  readonly verified: number | null;
}

/**
 * Whether `old` may go because `pin` replaced it. Only the leader's count decides. Fewer copies
 * than the minimum suffice if the cluster could allocate no more to either pin.
 */
export function supersedes(pin: Replicated | null, old: Replicated | null = pin): boolean {
  if (pin === null || pin.verified === null) return false;
  const possible = Math.max(pin.allocations.length, old?.allocations.length ?? 0);
  return pin.verified >= copiesNeeded(pin.min, possible);
}
