/**
 * Builds a `pin.put` command from a partial request. Omitted fields keep their current values.
 * Those values are resolved at apply time, so a concurrent request, or one made on a lagging node,
 * never undoes another change.
 */
import type { CidText, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Rule } from '#base/wire/files/pin-rule.ts';
import { replacesLabel } from './pin-labels.ts';

export type PinPut = Extract<SimpleCommand, { type: 'pin.put' }>;

/** The fields of a pin that users set. */
export interface PinPolicy {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly on?: Rule;
  /** Null if the pin never expires. */
  readonly expiresAtMs: Ms | null;
}

export type PinRequest = { readonly [K in keyof PinPolicy]?: PinPolicy[K] | undefined };

export type Copies = Pick<PinPolicy, 'min' | 'max'>;

/** The copies of a new pin if neither its request nor a setting specifies any. */
export const copiesDefault: Copies = { min: 2, max: 3 };

/** Fills in the missing bounds. A default yields to a conflicting bound that is given. */
export function copiesOf(given: Pick<PinRequest, 'min' | 'max'>, usual: Copies): Copies {
  const min = given.min ?? Math.min(usual.min, given.max ?? usual.min);
  return { min, max: given.max ?? Math.max(min, usual.max) };
}

/** The copies that are enough for a pin. If fewer than `min` are possible, those must do. */
export const copiesNeeded = (min: number, possible: number): number =>
  Math.min(min, Math.max(1, possible));

const fields = ['name', 'min', 'max', 'labels', 'expiresAtMs'] as const;

/** Builds the command for a request. At apply time, `withKept` fills in the omitted fields. */
export function pinPut(
  cid: CidText,
  request: PinRequest,
  more: Partial<Pick<PinPut, 'bytes' | 'blocks' | 'expectedVersion' | 'ofPins'>> = {},
  usual: Copies = copiesDefault,
): PinPut {
  return {
    type: 'pin.put',
    cid,
    name: request.name ?? '',
    bytes: null,
    blocks: null,
    ...copiesOf(request, usual),
    labels: { ...request.labels },
    expiresAtMs: request.expiresAtMs ?? null,
    ...(request.on !== undefined && { on: [...request.on] }),
    keeps: fields.filter((field) => request[field] === undefined),
    expectedVersion: null,
    ...more,
  };
}

/** Makes the command create its pin, and leave an existing one as it is. */
export const unlessPinned = (command: PinPut): PinPut => ({ ...command, keeps: [...fields] });

/**
 * Fills in the fields that the existing pin keeps. A kept bound yields to a conflicting new one.
 */
export function withKept(command: PinPut, old: PinPolicy): PinPut {
  const kept = new Set<string>(command.keeps);
  const of = <K extends (typeof fields)[number]>(field: K): PinPolicy[K] =>
    kept.has(field) ? old[field] : command[field];
  const min = of('min');
  const max = of('max');
  return {
    ...command,
    name: of('name'),
    min: kept.has('min') ? Math.min(min, max) : min,
    max: kept.has('max') ? Math.max(min, max) : max,
    labels: { ...of('labels') },
    on: command.on ?? [...(old.on ?? [])],
    expiresAtMs: of('expiresAtMs'),
  };
}

/** Makes a new pin prefer the holders of the one that it replaces. */
export const replacing = (command: PinPut, cid: CidText): PinPut => ({
  ...command,
  labels: { ...command.labels, [replacesLabel]: cid },
});
