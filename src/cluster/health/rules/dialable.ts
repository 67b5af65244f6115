/**
 * Decides whether other nodes can dial this one. Peers must be able to reconnect to a voter, so an
 * undialable node is not made a voter. An inbound connection is proof; otherwise a few peers are
 * asked to dial back, and their results decide. Without any answer, the previous result stays.
 */
import type { Ms, PeerId } from '#base/brand.ts';

export interface DialBack {
  readonly by: PeerId;
  /** null: it gave no answer. */
  readonly reached: boolean | null;
}

export interface Dialable {
  /** null: not known yet. */
  readonly dialable: boolean | null;
  /** The members that tried to dial this node, and failed. */
  readonly notBy: readonly PeerId[];
}

export const unknownDialable: Dialable = { dialable: null, notBy: [] };

/** The dialability fields of the health record. */
export const dialableOf = ({ dialable, notBy }: Dialable) => ({
  dialable,
  notDialledBy: notBy.slice(0, 8),
});

/** Peers asked in one round. */
export const askedMax = 3;
/** How long a good result is valid; a bad or missing one is rechecked sooner. */
export const goodForMs: Ms = 300_000;
export const badForMs: Ms = 10_000;

/** The result after one round of dial-backs. */
export function classifyDialable(
  before: Dialable,
  round: { readonly inbound: boolean; readonly answers: readonly DialBack[] },
): Dialable {
  const { inbound, answers } = round;
  const notBy = answers.flatMap(({ by, reached }) => (reached === false ? [by] : []));
  if (inbound || answers.some(({ reached }) => reached === true)) return { dialable: true, notBy };
  return notBy.length > 0 ? { dialable: false, notBy } : before;
}
