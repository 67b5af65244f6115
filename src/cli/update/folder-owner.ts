/** Gives up root for the owner of a data folder, so that root runs and writes nothing in it. */
import { statSync } from 'node:fs';
import { userInfo } from 'node:os';

/** Root's other variables may hold secrets, or name folders that the owner can't use. */
const kept =
  /^(PATH|LANG|LC_\w+|TZ|NO_COLOR|BELLWETHER_\w+|\w+_PROXY|\w+_CA_CERTS|NPM_CONFIG_REGISTRY)$/i;

function homeOr(fallback: string): string {
  try {
    return userInfo().homedir;
  } catch {
    return fallback; // the owner has no entry in /etc/passwd
  }
}

export function becomeOwner(data: string): void {
  const { uid, gid } = statSync(data);
  process.setgroups?.([]);
  // A folder that was given away without its group must not leave us in root's group.
  process.setgid?.(gid === 0 ? 65_534 : gid);
  process.setuid?.(uid);
  for (const name of Object.keys(process.env)) if (!kept.test(name)) delete process.env[name];
  process.env.HOME = homeOr(data);
  process.env.BELLWETHER_DATA = data;
}
