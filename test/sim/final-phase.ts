/** The interface of a seed's optional final phase, after which the cluster must converge again. */
import type { Faults } from './faults.ts';

/** Something that people began and have to bring to an end. */
export interface Undertaking {
  /** The trouble is over: what is still open comes to its end. */
  finish(): void;
  /** What is still open; null: nothing. */
  unrest(): string | null;
}

export interface LastAct extends Undertaking {
  /** false: this cluster can't play it. */
  begin(): boolean;
  /** Injects faults for a while. */
  burn(faults: Faults): void;
  /** Slots that take part, whatever their epoch. */
  slots(): readonly number[];
}
