/**
 * Programs from Debian's packages. A missing package is unpacked into the user's cache and not
 * installed, so that none of its services starts.
 */
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';

const cache = join(homedir(), '.cache/bellwether/debian');

async function unpack(name: string): Promise<void> {
  mkdirSync(cache, { recursive: true });
  const cwd = mkdtempSync(join(cache, 'download-'));
  try {
    const download = () => execa('apt-get', ['download', name], { cwd });
    // The package lists may be missing or old.
    await download().catch(() => execa('apt-get', ['update', '-qq']).then(download));
    await execa('dpkg-deb', ['--extract', ...readdirSync(cwd), 'root'], { cwd });
    if (!existsSync(join(cache, name))) renameSync(join(cwd, 'root'), join(cache, name));
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

/** The path of a program of this package. */
export async function debianProgram(name: string, program = name): Promise<string> {
  const installed = join('/usr/bin', program);
  if (existsSync(installed)) return installed;
  if (!existsSync(join(cache, name))) await unpack(name);
  return join(cache, name, installed);
}

/** A server's program, and the environment in which it finds the libraries of these packages. */
export async function debianServer(name: string, libraries: readonly string[]) {
  const installed = join('/usr/sbin', name);
  if (existsSync(installed)) return { program: installed, env: {} };
  for (const one of [name, ...libraries]) if (!existsSync(join(cache, one))) await unpack(one);
  const folders = libraries.flatMap((one) => globSync(join(cache, one, 'usr/lib/*-linux-gnu')));
  return { program: join(cache, name, installed), env: { LD_LIBRARY_PATH: folders.join(':') } };
}
