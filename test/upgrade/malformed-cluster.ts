/**
 * A cluster in which release 0.3.0 has stored a file of 2 GiB with a malformed root, alone and in a
 * folder, and which is then upgraded. The file is nearly all zeros, so it takes little room.
 */
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { createClient } from '../../src/client/index.ts';
import { createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

export const size = 2 ** 31 + 200;
const names = ['master-1', 'worker-1'];

/** `prepare` writes a folder with `old/disk.img` below `path`, and returns the words for `add`. */
export async function useMalformedCluster(prepare: (path: string) => Promise<string[]>) {
  let program: string | undefined = programOfCommit(releasedCommits['0.3.0']);
  const cluster = await createCluster({ names, programOf: () => program });
  const folder = join(cluster.dir, 'images');
  const old = { file: '', folder: '' };

  /** Runs a command on the master, with the program that the agents run. */
  async function run(...words: string[]) {
    const args = [...words, '--json', '--data', cluster.node('master-1').data];
    const env = { XDG_CACHE_HOME: join(cluster.dir, 'cache') };
    // Release 0.3.0 needs minutes to add 2 GiB while another test runs.
    const how = { env, deadlineMs: 400_000 };
    const { exit, out, err } = await runCommand(program ?? cluster.program, args, how);
    expect(exit, out + err).toBe(0);
    return JSON.parse(out);
  }

  const clientOf = (name: string) =>
    createClient({ urls: [cluster.node(name).url], token: cluster.token(name) });

  beforeAll(async () => {
    cluster.startAll();
    const [source] = await Promise.all([prepare(folder), cluster.leader()]);
    const policy = ['--min', '1', '--max', '1', '--on', 'master-1'];
    old.folder = (await run('add', ...source, ...policy, '--no-index')).cid;
    const own = ['--name', 'disk.img', '--label', 'owner=ann', '--public', '--expire-in', '30d'];
    old.file = (await run('pin', 'add', `${old.folder}/old/disk.img`, ...policy, ...own)).cid;
    await run('name', 'set', 'images', old.folder, '--keep', '1');
    await run('pin', 'rm', old.folder);
    for (const name of names) await cluster.signal(name, 'SIGTERM');
    program = undefined;
    cluster.startAll();
    await cluster.leader();
  }, 600_000);
  afterAll(() => cluster.stop());

  return { cluster, folder, old, run, clientOf };
}
