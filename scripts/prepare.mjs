// npm's `prepare`: builds the bundle for `npm pack` and for an install from a git URL.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = realpathSync(join(dirname(fileURLToPath(import.meta.url)), '..'));

/**
 * To prepare a git URL, npm runs `npm install` in a temporary clone. Under `npm install -g` that
 * run inherits `--global`, and replaces the folder being installed, dependencies included, with a
 * link to the clone. npm then unpacks through the link, deletes the clone and reports success.
 * This puts the folder and its dependencies back.
 */
function undoGlobalLink({ _PACOTE_NO_PREPARE_: gitUrl, npm_config_global_prefix: prefix }) {
  if (!gitUrl || !prefix) return;
  const { name, packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  const installed = join(prefix, 'lib/node_modules', name);
  if (!existsSync(installed) || realpathSync(installed) !== root) return;
  unlinkSync(installed);
  mkdirSync(installed);
  for (const [folder, { dev }] of Object.entries(packages)) {
    const from = join(root, folder);
    if (folder === '' || dev || !existsSync(from)) continue;
    // What an install script made is left out: npm runs the script again there.
    const filter = (path) => relative(from, path) !== 'node_modules';
    cpSync(from, join(installed, folder), { recursive: true, filter });
  }
}

// The set-up's own `npm install` also runs `prepare`, and would wait for the set-up's lock.
if (process.env.BELLWETHER_SETTING_UP !== root) {
  process.argv.push('--build');
  await import('./setup.mjs');
  // A Node that the packed code cache does not fit writes its own, but only if this folder exists.
  mkdirSync(join(root, 'dist/cache'), { recursive: true });
  writeFileSync(join(root, 'dist/cache/README'), 'Agents keep compiled code here.\n');
  undoGlobalLink(process.env);
}
