/** What a planted bug consists of. */

export interface Edit {
  /** Below `src/`. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface PlantedBug {
  readonly name: string;
  /** The rule that it breaks. */
  readonly what: string;
  readonly edits: readonly Edit[];
  /** Scenario that catches it where chance is too rare. */
  readonly directed?: string;
  /** The bug's scenario and seeds are those of replication. */
  readonly isReplication?: boolean;
}
