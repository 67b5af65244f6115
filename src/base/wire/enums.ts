/** The fixed lists of names that the configuration, requests and answers share. */

export const daemonTypes = [
  'ipfs',
  'ipfs_cluster_service',
  'ipfs_cluster_follow',
  'lotus',
] as const;
export type DaemonType = (typeof daemonTypes)[number];

/** The states of a daemon on the status page. */
export const daemonStates = [
  'stopped',
  'starting',
  'running',
  'unresponsive',
  'cooling-down',
  'crash-loop',
  'stopping',
] as const;
export type DaemonState = (typeof daemonStates)[number];

export const engines = ['embedded', 'kubo', 'ipfs-cluster'] as const;
export type EngineName = (typeof engines)[number];

export const searchModes = ['hybrid', 'text', 'semantic'] as const;
export type SearchMode = (typeof searchModes)[number];
