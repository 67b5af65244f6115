/** The ways in which one client can falsify its history, to show that the checker notices. */

export const registerPlants = [
  /** It records an old value as read. */
  'stale-read',
  /** It records a write that it has never sent. */
  'lost-write',
] as const;

export const filePlants = [
  /** It records the files of an earlier read as read again. */
  'stale-file',
  /** It records an edit that it has never sent. */
  'lost-edit',
  /** It records an acknowledged edit as refused. */
  'refused-edit',
  /** It records an acknowledged edit as unknown, and secretly repeats it after the next one. */
  'doubled-edit',
] as const;

export const plants = [...registerPlants, ...filePlants];
export type Plant = (typeof plants)[number] | null;
