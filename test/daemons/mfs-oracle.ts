/** Runs seeded random `ipfs files` commands against a real kubo and against our RPC port. */
import { join, posix } from 'node:path';
import { execa } from 'execa';
import * as fc from 'fast-check';
import { expect } from 'vitest';
import { localTreeOf } from '#cli/local-tree.ts';
import { emptyCache } from '#cli/sync/file-cache.ts';
import { localDagOf } from '#cli/sync/local-dag.ts';
import { daemonBinary } from './binaries.ts';
import type { ForeignKubo } from './foreign-daemons.ts';

interface Step {
  readonly words: readonly string[];
  readonly input?: string;
}

const name = fc.constantFrom('a', 'a', 'b', 'ü c');
const plainPath = fc
  .constantFrom(1, 1, 1, 2, 2, 3)
  .chain((depth) => fc.array(name, { minLength: depth, maxLength: depth }))
  .map((names) => `/${names.join('/')}`);
const path = fc.oneof(
  { weight: 12, arbitrary: plainPath },
  { weight: 2, arbitrary: plainPath.map((text) => `${text}/`) },
  { weight: 1, arbitrary: fc.constantFrom('/', 'a', '//a/./b') },
);
const flags = (...choices: string[]) =>
  fc.constantFrom(...choices).map((text) => text.split(' ').filter(Boolean));
const step = (verb: string, options: fc.Arbitrary<string[]>, ...paths: fc.Arbitrary<string>[]) =>
  fc
    .tuple(options, ...paths)
    .map(([given, ...args]): Step => ({ words: [verb, ...given, ...args] }));

// A failing `write -p` leaves its folders in kubo, and nothing here. With -e it does not fail.
const writing = fc.oneof(
  step('write', flags('', '-e', '-e', '-t', '-e -t', '-o 3', '-e -o 20', '-e -n 2'), path),
  step('write', flags('-e -p', '-e -p -t'), plainPath),
);
const steps = fc.oneof(
  {
    weight: 3,
    arbitrary: fc
      .tuple(writing, fc.stringMatching(/^[a-z]{1,12}$/))
      .map(([{ words }, input]): Step => ({ words, input })),
  },
  { weight: 2, arbitrary: step('mkdir', flags('', '-p'), path) },
  { weight: 2, arbitrary: step('cp', flags('', '-p', '--force'), plainPath, path) },
  { weight: 2, arbitrary: step('mv', flags(''), path, path) },
  { weight: 2, arbitrary: step('rm', flags('', '-r', '--force'), path) },
  { weight: 1, arbitrary: step('ls', flags('', '-l'), path) },
  { weight: 1, arbitrary: step('stat', flags('--format=<type>:<size>'), path) },
  { weight: 2, arbitrary: step('read', flags('', '-o 2', '-n 3', '-o 40'), path) },
  { weight: 1, arbitrary: step('flush', flags(''), plainPath) },
);

export interface Sides {
  readonly kubo: ForeignKubo;
  readonly port: number;
  readonly token: string;
  /** An empty folder. */
  readonly scratch: string;
}

export async function compareWithKubo(sides: Sides, seed: number, count: number): Promise<void> {
  const { kubo, port, token, scratch } = sides;
  const ours = ['--api', `/ip4/127.0.0.1/tcp/${port}`, '--api-auth', `bearer:${token}`];
  async function run(api: readonly string[], { words, input = '' }: Step) {
    const how = { env: { IPFS_PATH: kubo.folder }, input, reject: false };
    const done = await execa(daemonBinary('ipfs'), [...api, 'files', ...words], how);
    const out = done.stdout.replace(/\b(Qm|baf)\w{40,}/g, 'CID');
    return { code: done.exitCode, out, err: done.stderr };
  }
  const typeAt = async (at: string): Promise<string> =>
    (await run([], { words: ['stat', '--format=<type>', at] })).out;

  /** The moves that the manual lists as different. */
  async function differs({ words: [verb, first = '', second = ''] }: Step): Promise<boolean> {
    if (verb !== 'mv') return false;
    const from = posix.normalize(first);
    const given = posix.normalize(second.endsWith('/') ? second + posix.basename(from) : second);
    const target = await typeAt(given);
    const to = target === 'directory' ? posix.join(given, posix.basename(from)) : given;
    const isFolder = (await typeAt(from)) === 'directory';
    if (isFolder && (target === 'file' || `${to}/`.startsWith(`${from}/`))) return true;
    // kubo keeps the source if its folder has the same name as that of the target.
    const tail = (text: string): string => text.split('/').slice(-2).join('/');
    return from !== to && tail(from) === tail(to);
  }

  for (const api of [[], ours]) await run(api, { words: ['rm', '--force', '/a', '/b', '/ü c'] });
  const done: string[] = [];
  for (const each of await fc.sample<Step>(steps, {
    seed,
    numRuns: count,
    plugins: [fc.unbiased()],
  })) {
    if (await differs(each)) continue;
    done.push(JSON.stringify(each));
    const [expected, actual] = await Promise.all([run([], each), run(ours, each)]);
    expect(actual, `seed ${seed}:\n${done.join('\n')}`).toEqual(expected);
  }

  const folder = join(scratch, `seed-${seed}`);
  await kubo.ipfs('get', await kubo.ipfs('files', 'stat', '--hash', '/'), '-o', folder);
  const listing = { folder, tree: await localTreeOf(folder), listedMs: 0 };
  const { root } = await localDagOf(listing, emptyCache, () => undefined);
  expect(await kubo.ipfs(...ours, 'files', 'stat', '--hash', '/')).toBe(`${root}`);
}
