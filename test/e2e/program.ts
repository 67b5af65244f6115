/**
 * Which program the tests run: the bundle, built first if a source is newer, and copied, so that a
 * build during the test takes nothing away. BELLWETHER_PROGRAM names another one (the sources run
 * too, but each of five agents then takes seconds to start).
 */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, statSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '../..');

function newestSourceMs(): number {
  const src = join(root, 'src');
  const files = readdirSync(src, { recursive: true, withFileTypes: true });
  return Math.max(
    ...files
      .filter((file) => file.isFile())
      .map((file) => statSync(join(file.parentPath, file.name)).mtimeMs),
  );
}

/** Whether no source is newer than the bundle. */
export function isBuilt(): boolean {
  const bundle = join(root, 'dist/bellwether.mjs');
  return existsSync(bundle) && statSync(bundle).mtimeMs >= newestSourceMs();
}

const copies = new Set<string>();

/** Whether this program is a copy of the checkout's bundle, and so behaves as the sources do. */
export const isCopyOfBundle = (program: string): boolean => copies.has(program);

export const nodeBinary = (): string => process.execPath;

/** Path of the program; `dir` takes a copy of the bundle. */
export function programIn(dir: string): string {
  const named = process.env.BELLWETHER_PROGRAM;
  if (named !== undefined && named !== '') return named;
  if (!isBuilt()) {
    const { status, stderr } = spawnSync(nodeBinary(), [join(root, 'scripts/build.mjs')]);
    if (status !== 0) throw new Error(`the bundle could not be built: ${stderr}`);
  }
  const native = join(root, 'dist/node_modules');
  const filter = (path: string): boolean => path !== native;
  cpSync(join(root, 'dist'), join(dir, 'program'), { recursive: true, filter });
  const link = join(dir, 'program/node_modules');
  if (existsSync(native) && !existsSync(link)) symlinkSync(native, link);
  const program = join(dir, 'program/bellwether.mjs');
  copies.add(program);
  return program;
}
