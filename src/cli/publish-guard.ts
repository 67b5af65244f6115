/**
 * Stops a command before it sends local files that look secret to a public place. The agent checks
 * again, and it alone checks standard input and stored content.
 */

import { closeSync, constants, openSync, readSync } from 'node:fs';
import { basename, dirname, join, normalize, resolve } from 'node:path';
import type { Command } from 'commander';
import { isList, spellingsOf } from '#base/system/exclude.ts';
import {
  type Examined,
  scannedBytes,
  secretIn,
  suspectsAmong,
  suspectsText,
} from '#files/publish/secrets.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import type { Tree } from './local-tree.ts';
import { repeated } from './option-values.ts';
import { unreadablePath } from './stable-file.ts';

export const withSecretOption = (command: Command): Command =>
  command.option(
    '--allow-secret <glob>',
    'confirm that what matches may be public, although it looks like a secret; repeat for each',
    repeated,
  );

const allowedIn = ({ options }: Context): readonly string[] =>
  (options.allowSecret as string[] | undefined) ?? [];

/**
 * The query that passes `--allow-secret` on. The globs for a local tree may be relative to the
 * working folder, so the command's own check of such a tree decides.
 */
export function secretQuery(context: Context, isLocalTree = false): { allowSecret?: string[] } {
  const globs = allowedIn(context);
  return globs.length === 0 ? {} : { allowSecret: isLocalTree ? ['*'] : [...globs] };
}

/** The command was refused because some files seem to contain secrets. */
export class SecretsError extends ExitError {}

function refuseSecrets(entries: Examined[], allowed: readonly string[], remedy: string): void {
  const suspects = suspectsAmong(entries, allowed);
  if (suspects.length === 0) return;
  const text = `${suspectsText(suspects)}${remedy}, or confirm with --allow-secret GLOB`;
  throw new SecretsError('conflict', text);
}

/** Blocks, because a trip to the thread pool takes longer than the calls. */
function secretInFile(path: string): string | null {
  let file: number | null = null;
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const head = Buffer.allocUnsafe(scannedBytes);
    return secretIn(head.subarray(0, readSync(file, head)));
  } catch (cause) {
    throw unreadablePath(path, cause);
  } finally {
    if (file !== null) closeSync(file);
  }
}

/** `secretAt` stands in for reading the beginning of each file, by its path in the tree. */
export function guardTree(
  context: Context,
  top: string,
  tree: Tree,
  secretAt = (path: string): string | null => secretInFile(join(top, path)),
  remedyForFile = 'Leave --public out',
): void {
  const list = tree.unmatched.find(isList);
  if (list !== undefined)
    throw new ExitError('usage', `--exclude takes one glob, not the list '${list}'; repeat it`);
  const name = basename(resolve(top));
  const entries: Examined[] = tree.items.map(({ path, type, symlink }) => ({
    path: path || name,
    type,
    // A link publishes its text, and nothing of its target.
    secret: type === 'file' && !symlink ? secretAt(path) : null,
  }));
  // Check the folders of the typed path too, and the folder that is or holds the top entry.
  const folder = tree.isFolder ? normalize(top) : dirname(normalize(top));
  for (const path of [...folder.split('/'), basename(resolve(folder))])
    entries.push({ path, type: 'directory' });
  const allowed = allowedIn(context).flatMap((glob) => spellingsOf(glob, top));
  refuseSecrets(
    entries,
    allowed,
    tree.isFolder ? 'Leave it out with --exclude GLOB' : remedyForFile,
  );
}

/** For the path that something gets in a public name. `source` has been checked under its own. */
export function guardDestination(context: Context, path: string, source: string): void {
  const entries: Examined[] = [{ path: dirname(path), type: 'directory' }];
  if (basename(path) !== basename(source))
    entries.push({ path, type: 'directory' }, { path, type: 'file' });
  refuseSecrets(entries, allowedIn(context), 'Put it elsewhere');
}
