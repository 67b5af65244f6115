/** Small releases for the tests of `update`, and a cluster that can be told to install them. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Cluster, getJson } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';

export interface Source {
  readonly file: string;
  readonly sha256: string;
}

/** Writes a package: the cluster's bundle under another version number, or only this `entry`. */
export function writePackage(cluster: Cluster, folder: string, version: string, entry?: string) {
  const dist = join(folder, 'dist');
  mkdirSync(dist, { recursive: true });
  const { scripts: _, ...manifest } = { ...ownManifest, version };
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  if (entry !== undefined) return writeFileSync(join(dist, 'bellwether.mjs'), entry);
  const built = dirname(cluster.program);
  for (const name of readdirSync(built).filter((each) => each.endsWith('.mjs'))) {
    const code = readFileSync(join(built, name), 'utf8');
    writeFileSync(join(dist, name), code.replaceAll(`"${builtVersion}"`, `"${version}"`));
  }
}

const ownManifest = JSON.parse(
  readFileSync(join(import.meta.dirname, '../../package.json'), 'utf8'),
);
export const builtVersion: string = ownManifest.version;

export const sourceOf = (file: string): Source => ({
  file,
  sha256: hash('sha256', readFileSync(file)),
});

/** `change` gets the release's `dist` folder before it is packed. */
export function packRelease(
  cluster: Cluster,
  version: string,
  entry?: string,
  change?: (dist: string) => void,
): Source {
  const folder = mkdtempSync(join(cluster.dir, 'release-'));
  writePackage(cluster, join(folder, 'package'), version, entry);
  change?.(join(folder, 'package/dist'));
  const file = join(folder, 'release.tgz');
  execFileSync('tar', ['-C', folder, '-I', 'gzip -1', '-cf', file, 'package']);
  return sourceOf(file);
}

/** An entry that runs `code`, and then the cluster's own program. */
export const agentAfter = (cluster: Cluster, code = ''): string =>
  `${code}\nawait import(${JSON.stringify(cluster.program)});\n`;

/** Changes the section `update` in the configuration files of the running agents. */
export function configure(cluster: Cluster, update: object): void {
  for (const { name } of cluster.nodes) {
    const file = join(cluster.dir, `${name}.yaml`);
    const config = JSON.parse(readFileSync(file, 'utf8'));
    writeFileSync(file, JSON.stringify({ ...config, update: { settleMs: 500, ...update } }));
  }
}

export interface Updated {
  readonly exit: number;
  readonly result?: string;
  readonly detail: string;
}

export async function update(cluster: Cluster, name: string, ...flags: string[]): Promise<Updated> {
  const words = ['update', '--json', '--data', cluster.node(name).data, ...flags];
  const ended = await runCommand(cluster.program, words, { deadlineMs: 240_000 });
  return { ...jsonOf<Updated>(ended), exit: ended.exit };
}

export const runningOn = (cluster: Cluster, name: string) =>
  getJson<{ version: string; release: string | null }>(`${cluster.node(name).url}/v1/update`);

export interface StoredEvent {
  readonly at: string;
  readonly type: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/** The node's events about its updates, including the stop that begins one. */
export async function updateEvents(cluster: Cluster, name: string): Promise<StoredEvent[]> {
  const url = `${cluster.node(name).url}/v1/events?after=0&limit=1000`;
  const { events = [] } = (await getJson<{ events: StoredEvent[] }>(url)) ?? {};
  return events.filter(({ type, data }) => type.startsWith('update') || data.reason === 'update');
}
