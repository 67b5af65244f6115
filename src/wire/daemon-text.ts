/** The names and states of daemons in words. Both may come from a newer member. */

export const daemonTitles = {
  ipfs: 'kubo',
  ipfs_cluster_service: 'ipfs-cluster-service',
  ipfs_cluster_follow: 'ipfs-cluster-follow',
  lotus: 'Lotus',
} as const;

const titles = new Map<string, string>(Object.entries(daemonTitles));

export const daemonTitle = (type: string): string => titles.get(type) ?? type;

const states = new Map([
  ['crash-loop', 'keeps crashing'],
  ['cooling-down', 'has failed and waits for its next start'],
  ['unresponsive', 'does not answer'],
  ['stopped', 'is not running'],
]);

/** Follows the daemon's name: "kubo keeps crashing". */
export const daemonStateText = (state: string): string => states.get(state) ?? `is ${state}`;

/** Whether a member of this release answers for its daemons over the mesh. */
export const relaysDaemons = (version: string | null): boolean => !/^0\.[12]\./.test(version ?? '');

/** "kubo keeps crashing, Lotus is running", from the states by type. */
export const daemonsText = (daemons: Readonly<Record<string, string>>): string =>
  Object.entries(daemons)
    .map(([type, state]) => `${daemonTitle(type)} ${daemonStateText(state)}`)
    .join(', ');
