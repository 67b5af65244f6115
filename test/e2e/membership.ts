/** A running cluster for one test file, and the commands that let a machine in. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from 'vitest';
import { createCluster, getJson, until } from './cluster.ts';
import { runCommand } from './command.ts';

export const told = (out: string): unknown => JSON.parse(out.trim().split('\n').at(-1) ?? '');

export async function useMembers() {
  const cluster = await createCluster({ names: ['master-1', 'worker-1', 'worker-2', 'leecher-1'] });
  beforeAll(async () => {
    cluster.startAll();
    await cluster.leader();
  });
  afterAll(cluster.stop);

  const master = (): string[] => {
    const { url, data } = cluster.node('master-1');
    return ['--url', url, '--data', data];
  };
  const folder = (name: string): string => join(cluster.dir, name);

  async function token(...options: string[]): Promise<string> {
    const made = await runCommand(cluster.program, ['token', 'create', ...options, ...master()]);
    expect(made).toMatchObject({ exit: 0 });
    return made.out.trim();
  }

  const joinOnly = (text: string, name: string, ...more: string[]) =>
    runCommand(cluster.program, [
      'join',
      text,
      '--name',
      name,
      '--data',
      folder(name),
      '--no-start',
      '--json',
      ...more,
    ]);

  /** The newest event of a kind on a node, once there is one with these words. */
  const heard = (name: string, type: string, words: RegExp) =>
    until(
      `${type} ${words} on ${name}`,
      async () => {
        const url = `${cluster.node(name).url}/v1/events?limit=1000`;
        const page = await getJson<{ events: { type: string; data: unknown }[] }>(url);
        const found = page?.events.find(
          (event) => event.type === type && words.test(JSON.stringify(event.data)),
        );
        return found ?? null;
      },
      { deadlineMs: 30_000 },
    );

  return { cluster, master, folder, token, joinOnly, heard };
}
