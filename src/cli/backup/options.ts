/** The options of `backup` and `restore`. commands/backups.ts says which form takes which. */
import type { Ms } from '../../base/brand.ts';
import type { ConnectionOptions } from '../connection.ts';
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
