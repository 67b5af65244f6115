/** Docker for these tests. They use only the private engine that scripts/testbed-suites starts. */
import { execa } from 'execa';
import { expect } from 'vitest';

export function engineEnv(): { DOCKER_HOST: string } {
  const DOCKER_HOST = process.env.BELLWETHER_TEST_ENGINE;
  if (!DOCKER_HOST) throw new Error('run these tests with scripts/testbed-suites');
  return { DOCKER_HOST };
}

export const docker = async (...args: readonly string[]): Promise<string> =>
  (await execa('docker', args, { env: engineEnv() })).stdout;

/** Everything that a container has printed. */
export const logsOf = async (container: string): Promise<string> =>
  (await execa('docker', ['logs', container], { env: engineEnv(), all: true, reject: false })).all;

/** `expect.poll` with the patience that containers need. An exception counts as "not yet". */
export const soon = <T>(ask: () => T | Promise<T>) =>
  expect.poll(ask, { timeout: 150_000, interval: 500 });
