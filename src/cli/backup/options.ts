/** The options of `backup` and `restore`. Each form of these commands takes only some of them. */
import type { Ms } from '#base/brand.ts';
import type { ConnectionOptions } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { PassphraseOptions } from '../passphrase.ts';

/** What both commands take. */
export interface SharedOptions extends ConnectionOptions, PassphraseOptions {
  readonly from?: string;
  readonly only?: readonly string[];
  readonly yes?: boolean;
}

export interface BackupOptions extends SharedOptions {
  readonly to?: string;
  /** In bytes a second. */
  readonly limitRate?: number;
  readonly newGeneration?: boolean;
  readonly existing?: boolean;
  readonly catalogOnly?: boolean;
  /** Says what is the default anyway. */
  readonly withBlocks?: boolean;
  readonly at?: string;
  /** Infinity for `never`. */
  readonly keepFor?: Ms;
  readonly remove?: boolean;
  readonly dryRun?: boolean;
}

export interface RestoreOptions extends SharedOptions {
  readonly snapshot?: string;
  readonly missing?: boolean;
  readonly name?: string;
  /** False with `--no-blocks`. */
  readonly blocks?: boolean;
}

const flagOf = (name: string): string =>
  name === 'blocks' ? '--no-blocks' : `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`;

/** Refuses those of `flags` that this form of the command would ignore. */
export function takesOnly<Flag extends string>(
  form: string,
  taken: readonly Flag[],
  flags: readonly Flag[],
  options: Partial<Record<Flag, unknown>>,
): void {
  const isGiven = (name: Flag): boolean =>
    name === 'blocks' ? !options[name] : options[name] !== undefined;
  const other = flags.find((name) => isGiven(name) && !taken.includes(name));
  if (other !== undefined) throw new ExitError('usage', `${form} does not take ${flagOf(other)}`);
}
