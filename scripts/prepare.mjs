// npm's `prepare`: builds the bundle for `npm pack` and for an install from a git URL.
import { existsSync, mkdirSync, realpathSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = realpathSync(fileURLToPath(new URL('..', import.meta.url)));

/**
 * To prepare a git URL, npm runs `npm install` in a temporary clone. Under `npm install -g` that
 * run inherits `--global`, and replaces the folder being installed with a link to the clone. npm
 * then unpacks through the link, deletes the clone and reports success. This puts the folder back.
 */
function undoGlobalLink({ _PACOTE_NO_PREPARE_: gitUrl, npm_config_global_prefix: prefix }) {
  if (!gitUrl || !prefix) return;
  const installed = join(prefix, 'lib/node_modules/bellwether');
  if (!existsSync(installed) || realpathSync(installed) !== root) return;
  unlinkSync(installed);
  mkdirSync(installed);
}

process.argv.push('--build');
await import('./setup.mjs');
// A Node that the packed code cache does not fit writes its own, but only if this folder exists.
mkdirSync(join(root, 'dist/cache'), { recursive: true });
writeFileSync(join(root, 'dist/cache/README'), 'Agents keep compiled code here.\n');
undoGlobalLink(process.env);
