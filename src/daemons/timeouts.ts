/**
 * How long a daemon may take, by its kind. For most of them seconds are much; a Filecoin node works
 * for minutes before it answers, while it answers nobody, and until its store is closed.
 */
import type { Ms } from '../base/brand.ts';
import type { DaemonAdapter } from './api.ts';

export interface DaemonTimeouts {
  /** Running, but without an answer for less than this, it does not hang. */
  readonly silentMs: Ms;
  /** A start that neither gets ready nor makes progress for so long has failed. */
  readonly readyMs: Ms;
  /** From the word to end until it is ended by force; a silent one has a quarter of it. */
  readonly stopMs: Ms;
}

const usual: DaemonTimeouts = { silentMs: 0, readyMs: 90_000, stopMs: 6000 };

export const timeoutsOf = ({ patience }: Pick<DaemonAdapter, 'patience'>): DaemonTimeouts => ({
  ...usual,
  ...patience,
});
