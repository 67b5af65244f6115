/** The names and states of daemons in words. Both may come from a newer member. */
import type { DaemonState } from '../wire/enums.ts';
import { type CodeOf, phrasesOf, spaced } from './phrases.ts';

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

/** "kubo keeps crashing, Lotus is running", from the states by type. */
export const daemonsText = (daemons: Readonly<Record<string, string>>): string =>
  Object.entries(daemons)
    .map(([type, state]) => `${daemonTitle(type)} ${daemonStateText(state)}`)
    .join(', ');

/** A daemon's state as a label in a table or badge. */
export const daemonStateLabel = phrasesOf<DaemonState>(
  {
    stopped: 'stopped',
    starting: 'starting',
    running: 'running',
    unresponsive: 'not answering',
    'cooling-down': 'waiting to restart',
    'crash-loop': 'keeps crashing',
    stopping: 'stopping',
  },
  spaced,
);

/** Why a daemon failed. */
export const daemonCauseText = phrasesOf({
  killed: 'it was killed',
  exited: 'it exited',
  'not-ready': 'it did not become ready in time',
  unresponsive: 'it stopped answering',
  'dependency-down': 'a daemon that it needs is down',
  failed: 'it could not be started',
  'port-in-use': 'its port is in use',
  'bad-config': 'its configuration is wrong',
  'out-of-memory': 'it ran out of memory',
  'disk-full': 'its disk is full',
  'file-limit': 'it has too many open files',
  'binary-missing': 'its program was not found',
  'repo-locked': 'another process has locked its repository',
  'wrong-version': 'its version does not fit',
});
export type DaemonCause = CodeOf<typeof daemonCauseText>;

export const daemonStartText = phrasesOf({
  wanted: 'it is set to run',
  asked: 'an operator started it',
  planned: 'the agent had planned its restart',
  heal: 'it had failed',
  probe: 'this is another try after repeated failures',
});

export const daemonStopText = phrasesOf({
  asked: 'an operator stopped it',
  restart: 'it is being restarted',
  unresponsive: 'it had stopped answering',
  'not-ready': 'it did not become ready in time',
  shutdown: 'the agent is stopping',
});

/** Why a failed daemon is not started again. */
export const daemonHeldText = phrasesOf({
  'auto-heal-off': 'automatic restarts are off',
  paused: 'the cluster is paused',
  draining: 'the node is draining',
});

/** The beginnings of the pending notes that a restart of the daemon does not end. */
export const withheldEditTexts = {
  unusable: "the edited configuration can't be used; run 'bellwether config check'",
  needsAgent: 'restart the agent to apply',
} as const;

/** Says why a restarted daemon lacks the edits of its configuration, or returns null. */
export function oldOptionsText(pendingRestart: readonly string[] = []): string | null {
  const beginnings = Object.values(withheldEditTexts);
  const note = pendingRestart.find((text) => beginnings.some((one) => text.startsWith(one)));
  return note === undefined ? null : `runs again, but with its old options: ${note}`;
}

/** The line that lets a kubo on the public IPFS network store the cluster's content. */
export const consentLine = 'daemons.ipfs.network: public';
