/**
 * What somebody wants of a pin, as the command for it. What is left out stays as it is: that is
 * found out where the command is applied, so no change is undone by one that was made at the same
 * time, or on a node that had not heard of it yet.
 */
import type { CidText, Ms } from '../base/brand.ts';
import type { SimpleCommand } from '../wire/command.ts';

export type PinPut = Extract<SimpleCommand, { type: 'pin.put' }>;

/** What people set of a pin. */
export interface PinPolicy {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  readonly labels: Readonly<Record<string, string>>;
  /** null: it stays for good. */
  readonly expiresAtMs: Ms | null;
}

export type PinRequest = { readonly [K in keyof PinPolicy]?: PinPolicy[K] | undefined };

/** Copies of a new pin that says nothing of them. */
const copiesDefault = { min: 2, max: 3 };

const fields = ['name', 'min', 'max', 'labels', 'expiresAtMs'] as const;

/** The command for this wish; whoever applies it asks `withKept` what the pin there keeps. */
export function pinPut(
  cid: CidText,
  wish: PinRequest,
  more: Partial<Pick<PinPut, 'bytes' | 'blocks' | 'expectedVersion' | 'ofPins'>> = {},
): PinPut {
  const min = wish.min ?? Math.min(copiesDefault.min, wish.max ?? copiesDefault.min);
  return {
    type: 'pin.put',
    cid,
    name: wish.name ?? '',
    bytes: null,
    blocks: null,
    min,
    max: wish.max ?? Math.max(min, copiesDefault.max),
    labels: { ...wish.labels },
    expiresAtMs: wish.expiresAtMs ?? null,
    keeps: fields.filter((field) => wish[field] === undefined),
    expectedVersion: null,
    ...more,
  };
}

/** The same command with what the pin there keeps; a bound that is kept gives way to a new one. */
export function withKept(command: PinPut, old: PinPolicy): PinPut {
  const kept = new Set<string>(command.keeps);
  const of = <K extends keyof PinPolicy>(field: K): PinPolicy[K] =>
    kept.has(field) ? old[field] : command[field];
  const [min, max] = [of('min'), of('max')];
  return {
    ...command,
    name: of('name'),
    min: kept.has('min') ? Math.min(min, max) : min,
    max: kept.has('max') ? Math.max(min, max) : max,
    labels: { ...of('labels') },
    expiresAtMs: of('expiresAtMs'),
  };
}
