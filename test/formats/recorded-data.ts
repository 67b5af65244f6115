/** Packs the data folder of a stopped agent, and unpacks it for a later release. */
import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { daemonsFolder } from '../daemons/binaries.ts';
import type { Cluster } from '../e2e/cluster.ts';

/** An archive keeps the empty folders and the modes, which git does not. */
export function pack(folder: string, archive: string): void {
  execFileSync('tar', ['-C', folder, '--numeric-owner', '--sort=name', '-czf', archive, '.']);
}

export function packData(cluster: Cluster, name: string, archive: string): void {
  const { data } = cluster.node(name);
  for (const note of globSync(['daemons/*/process.json', 'update/settings.json'], { cwd: data })) {
    const text = readFileSync(join(data, note), 'utf8')
      .replaceAll(daemonsFolder(), '/usr/local/bin')
      .replaceAll(cluster.dir, '/srv');
    writeFileSync(join(data, note), text);
  }
  for (const entry of readdirSync(data, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (
      entry.isFile() &&
      [cluster.dir, `${homedir()}/`, process.cwd()].some((own) => readFileSync(path).includes(own))
    )
      throw new Error(`${path} names a path of this machine`);
  }
  pack(data, archive);
}

/** Certificates, silences, uploads and history expire, so the clock continues from the recording. */
export function clockAt(wallMs: number): { offsetMs: number; env: Record<string, string> } {
  const [library = ''] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
  if (!existsSync(library)) throw new Error('install the Debian package libfaketime');
  const seconds = Math.ceil((wallMs - Date.now()) / 1000);
  const offset = seconds < 0 ? `${seconds}` : `+${seconds}`;
  const env = { LD_PRELOAD: library, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: '1' };
  return { offsetMs: seconds * 1000, env };
}

export function unpack(archive: string, folder: string): void {
  mkdirSync(folder, { mode: 0o700 });
  execFileSync('tar', ['-C', folder, '--no-same-owner', '-xzf', archive]);
}
