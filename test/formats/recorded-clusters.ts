/** Starts the current program on the data folders of a stopped cluster of an early release. */
import { join } from 'node:path';
import { expect } from 'vitest';
import { createClient } from '#api/client/index.ts';
import { type ClusterOptions, createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { readJson } from './readers.ts';
import { clockAt, unpack } from './recorded-data.ts';

export const first = 'master-1';
export const patience = { timeout: 90_000, interval: 250 };
/** The size of the file with a malformed root. It is nearly all zeros, so it takes little room. */
export const malformedBytes = 2 ** 31 + 200;

/** Each recording has some of these. */
interface Facts {
  readonly names: string[];
  readonly endedAtMs: number;
  /** The versions of the name `site`, oldest first, which every node holds. */
  readonly versions: string[];
  /** The texts of files with two copies, by CID. */
  readonly files: Record<string, string>;
  /** Only the first node holds these. The folder has the file as `old/disk.img`. */
  readonly malformed: { readonly file: string; readonly folder: string };
  /** Rows of text and vectors. */
  readonly rows: { key: string; value: unknown }[];
}

/** The agents are not started yet. */
export async function openRecording(recording: string, options: Partial<ClusterOptions> = {}) {
  const dir = join(import.meta.dirname, '../fixtures/formats', recording);
  const facts = readJson(join(dir, 'facts.json')) as Facts;
  const { names } = facts;
  const env = { ...options.env, ...clockAt(facts.endedAtMs).env };
  const cluster = await createCluster({ ...options, names, bare: names, env });
  for (const name of names) unpack(join(dir, `${name}.tar.gz`), cluster.node(name).data);

  /** Runs a command on the first node, and returns its JSON. */
  async function run(...words: string[]) {
    const args = [...words, '--json', '--data', cluster.node(first).data];
    const how = {
      env: { ...env, XDG_CACHE_HOME: join(cluster.dir, 'cache') },
      deadlineMs: 400_000,
    };
    const { exit, out, err } = await runCommand(cluster.program, args, how);
    expect(exit, out + err).toBe(0);
    return JSON.parse(out);
  }

  const clientOf = (name: string) =>
    createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });

  return { cluster, facts, run, clientOf };
}
