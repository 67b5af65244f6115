/** What `leave`, `forget` and `revoke` take and say about the removed machine's keys and copies. */

import type { KeyRotation } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import type { Context } from './command.ts';
import { programText } from './program-name.ts';

export const keepKeyFlags = [
  '--keep-key',
  'postpone the rotation of the network key, which restarts private daemons',
] as const;

/** It is sent only if given, since an agent of release 0.7 refuses it. */
export const keepKeyOf = ({ options }: Context): true | undefined =>
  options.keepKey === true || undefined;

/** What removing this member costs the pins. Ask before the removal. It only adds a warning. */
export async function lossText({ client }: Context, name: string): Promise<string> {
  const loss = await client.whatIf({ lose: [name] }).catch(() => null);
  if (!loss?.pinsLost) return '';
  return (
    `${plural(loss.pinsLost, 'pin has', 'pins have')} no copy on a running node. Keep the data ` +
    `folder of ${name}: \`${programText()} pin ls --state under-replicated\` lists such pins, ` +
    'and "Rejoin with a new key" in docs/recovery.md brings their blocks back.\n'
  );
}

/** An agent of release 0.7 rotates nothing, and does not say so. */
export function shutOutText({ keyRotation }: { readonly keyRotation?: KeyRotation }): string {
  const { state, why } = keyRotation ?? { state: 'kept', why: null };
  const readsOn =
    'If it has a kubo or an ipfs-cluster peer, those can read on until you run ' +
    `\`${programText()} network-key rotate\`\n`;
  if (state === 'needless') return '';
  if (state === 'kept') return readsOn;
  if (state === 'blocked') return `The leader can't rotate the network key: ${why}. ${readsOn}`;
  return (
    'The leader now rotates the network key, and managed private daemons restart with it in ' +
    'turn. Daemons that you run yourself keep their keys until you change them.\n'
  );
}
