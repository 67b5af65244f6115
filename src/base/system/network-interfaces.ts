/** Lists this machine's network interfaces. */
import os from 'node:os';
import { errorText } from '../error.ts';

type Interfaces = ReturnType<typeof os.networkInterfaces>;

/** None if they can't be listed: that needs a free file descriptor, and on Linux netlink. */
export function networkInterfaces(): Interfaces {
  try {
    return os.networkInterfaces();
  } catch {
    return {};
  }
}

export const netlinkRemedy =
  'allow netlink sockets, as with AF_NETLINK in RestrictAddressFamilies of a systemd unit';

/** Why the interfaces can't be listed; null if they can. */
export function interfacesFault(): string | null {
  try {
    os.networkInterfaces();
    return null;
  } catch (thrown) {
    return `this machine's addresses can't be listed (${errorText(thrown)})`;
  }
}
