/** Builds the packages of the checked-out commit, and a later .deb that has other file names. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

export interface Packages {
  readonly npm: string;
  readonly archive: string;
  readonly deb: string;
  readonly nextDeb: string;
}

/** Each build has its id in the names of the files that an agent loads on demand. */
async function repackAsNext(deb: string, folder: string): Promise<string> {
  const root = join(folder, 'next');
  await execa('dpkg-deb', ['--raw-extract', deb, root]);
  const dist = join(root, 'usr/lib/bellwether/dist');
  const names = readdirSync(dist).filter((name) => name.endsWith('.mjs'));
  const [, id] = /agent-(\w{12})\.mjs/.exec(names.join()) ?? [];
  if (id === undefined) throw new Error(`${deb} has no bundle of the agent`);
  const replaced = (text: string): string => text.replaceAll(id, '0'.repeat(12));
  for (const name of names) {
    writeFileSync(join(dist, name), replaced(readFileSync(join(dist, name), 'latin1')), 'latin1');
    renameSync(join(dist, name), join(dist, replaced(name)));
  }
  const control = join(root, 'DEBIAN/control');
  writeFileSync(control, readFileSync(control, 'utf8').replace(/^Version: .*/m, '$&+next'));
  await execa('dpkg-deb', ['-Znone', '--build', root, join(folder, 'next.deb')]);
  return join(folder, 'next.deb');
}

export async function buildPackages(folder: string): Promise<Packages> {
  const env = { BELLWETHER_CPUS: process.arch, BELLWETHER_NODE_RELEASES: 'none' };
  const release = join(import.meta.dirname, '../../scripts/release');
  const { stdout: npm } = await execa(release, [folder], { env });
  const ending = (end: string): string =>
    join(folder, readdirSync(folder).find((name) => name.endsWith(end)) ?? end);
  const deb = ending('.deb');
  return { npm, archive: ending('.tar.gz'), deb, nextDeb: await repackAsNext(deb, folder) };
}
