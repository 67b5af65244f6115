/**
 * Keeps other local users away from a managed daemon's API: by a Unix socket in a closed folder, or
 * by generated credentials. `auth: none` leaves the API open.
 */
import { randomBytes } from 'node:crypto';
import { lstatSync, mkdtempSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';
import type { DaemonHome } from './api.ts';

/** Linux takes 107 bytes, and macOS 103. */
const socketPathBytesMax = 103;

function isOwnClosedFolder(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false });
  return (
    found?.isDirectory() === true && found.uid === process.geteuid?.() && !(found.mode & 0o077)
  );
}

/**
 * The path of a daemon's socket. It is in the daemon's run folder, which is closed, unless that
 * path is too long, or has the comma at which ipfs-cluster splits its addresses. A link in the run
 * folder then names a folder in /tmp. That stays the same across restarts, as long as it is ours.
 */
export function socketPathOf(runFolder: string, name: string): string {
  const usual = resolve(runFolder, name);
  if (Buffer.byteLength(usual) <= socketPathBytesMax && !usual.includes(',')) return usual;
  const link = join(runFolder, 'sockets');
  const isLinked = lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() === true;
  if (!isLinked || !isOwnClosedFolder(readlinkSync(link))) {
    rmSync(link, { force: true });
    symlinkSync(mkdtempSync('/tmp/bellwether-sockets-'), link);
  }
  return join(readlinkSync(link), name);
}

/** The file in an ipfs-cluster daemon's folder that holds `user:password`. */
export const credentialsFileIn = (folder: string): string => join(folder, 'api.credentials');

/** Reads the folder's credentials. It makes new ones if there are none, or they are damaged. */
export async function ensureCredentials(folder: string): Promise<string> {
  const file = credentialsFileIn(folder);
  const known = (await readIfThere(file))?.trim() ?? '';
  if (/^\w+:\w{16,}$/.test(known)) return known;
  const made = `bellwether:${randomBytes(32).toString('hex')}`;
  await writeDurably(file, `${made}\n`);
  return made;
}

/** Names the configured ports that stay closed. */
export const unusedPorts = ({ options }: DaemonHome, closed: readonly string[] | null): string[] =>
  (closed ?? [])
    .filter((name) => options.ports?.[name] !== undefined)
    .map((name) => `the port ${name} stays closed; \`auth: none\` opens it to every local user`);
