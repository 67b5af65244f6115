/** What the tests of backups to a target share: commands with a key, and folders to compare. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect } from 'vitest';
import { openOrInitRepository } from '#files/backup/repository.ts';
import { openTarget } from '#files/backup/targets/open-target.ts';
import { type Cluster, until } from '../cluster.ts';
import { type Ended, jsonOf, runCommand } from '../command.ts';

export const passphrase = 'correct horse battery';

/** File contents by their paths. */
export type Tree = Readonly<Record<string, Uint8Array | string>>;

export interface Made {
  readonly snapshot: string;
  readonly complete: boolean;
  readonly sentBlocks: number;
  readonly sentBytes: number;
}

export function writeTree(folder: string, tree: Tree): void {
  for (const [path, content] of Object.entries(tree)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
}

export const filesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .sort();

export function expectTree(folder: string, tree: Tree): void {
  expect(filesBelow(folder)).toEqual(Object.keys(tree).sort());
  for (const [path, content] of Object.entries(tree))
    expect(readFileSync(join(folder, path)).equals(Buffer.from(content)), path).toBe(true);
}

export function flipByte(file: string, offset: number): void {
  const bytes = readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(offset) ^ 1, offset);
  writeFileSync(file, bytes);
}

let folders = 0;

export function commandsOn(cluster: Cluster, more: Readonly<Record<string, string>> = {}) {
  const keyFile = join(cluster.dir, 'backup.key');
  writeFileSync(keyFile, `${passphrase}\n`, { mode: 0o600 });
  const newFolder = (): string => join(cluster.dir, `folder-${++folders}`);

  function run(node: string, ...words: string[]): Promise<Ended> {
    const needsKey = /^(backup|restore)$/.test(words[0] ?? '') && !words.includes('--key-file');
    const flags = ['--data', cluster.node(node).data, ...(needsKey ? ['--key-file', keyFile] : [])];
    // A restore has nothing but the target.
    const cache = words[0] === 'restore' ? newFolder() : join(cluster.dir, 'cache');
    const env = { XDG_CACHE_HOME: cache, ...more };
    return runCommand(cluster.program, [...words, ...flags], { env });
  }

  async function cli(node: string, ...words: string[]): Promise<Ended> {
    const ended = await run(node, ...words);
    expect(ended.exit, ended.out + ended.err).toBe(0);
    return ended;
  }

  return {
    keyFile,
    newFolder,
    run,
    cli,
    json: async <T>(node: string, ...words: string[]): Promise<T> =>
      jsonOf<T>(await cli(node, ...words, '--json')),
    /** Makes a target with a cheap key, which saves each command half a second. */
    async beginTarget(node: string, folder = newFolder()): Promise<string> {
      await openOrInitRepository(await openTarget(folder, {}), {
        passphrase: Buffer.from(passphrase),
        clusterId: String((await cluster.status(node))?.cluster.id),
        workFactor: 2,
      });
      return folder;
    },
    /** Starts a node that leads alone. */
    async startAlone(node: string): Promise<void> {
      cluster.start(node);
      const leads = async () => (await cluster.status(node))?.election.acting || null;
      await until(`${node} leads`, leads, { deadlineMs: 60_000 });
    },
    async expectContent(node: string, reference: string, tree: Tree): Promise<void> {
      const folder = newFolder();
      await cli(node, 'get', reference, '--output', folder);
      expectTree(folder, tree);
    },
  };
}
