/** The Overview's figure for daemons. One that runs with an incident does not count as working. */

import type { StatusPage } from '#fleet/status/status-document.ts';
import { count, plural } from '../format.ts';

/** Null if no member uses a daemon. */
export function daemonsNote({ members, incidents }: Pick<StatusPage, 'members' | 'incidents'>): {
  value: string;
  note: string;
  tone: 'plain' | 'warn';
} | null {
  const states = members.flatMap(({ daemonStates }) => Object.values(daemonStates ?? {}));
  if (states.length === 0) return null;
  const running = states.filter((state) => state === 'running').length;
  const impaired = incidents.filter(
    ({ code }) => code.startsWith('daemon-') && code !== 'daemon-down',
  );
  const working = Math.max(0, running - impaired.length);
  const silent = members.filter(({ daemonStates }) => daemonStates === null).length;
  return {
    value: `${count(working)} of ${count(states.length)}`,
    note: silent === 0 ? 'working' : `working; ${plural(silent, 'node')} not known`,
    tone: working < states.length || silent > 0 ? 'warn' : 'plain',
  };
}
