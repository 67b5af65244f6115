/**
 * An ipfs-cluster-service that stands for someone else's installation. It has its default
 * configuration, so its pinning API holds the follower's default port. The demo starts and stops
 * it.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { runExecutable } from '#base/system/run.ts';
import { findBinary } from '#daemons/binaries.ts';
import { ExitError } from '../exit-code.ts';
import { until } from './wait.ts';

/** The default port of its pinning API. */
export const foreignPort = 9097;
const startMsMax = 60_000;

export interface Foreign {
  alive(): boolean;
  end(): Promise<void>;
}

async function pinningAnswers(): Promise<true | null> {
  const signal = AbortSignal.timeout(2000);
  const answer = await fetch(`http://127.0.0.1:${foreignPort}/health`, { signal }).catch(
    () => null,
  );
  return answer?.status === 204 ? true : null;
}

export async function createForeign(): Promise<Foreign> {
  const binary = findBinary(['ipfs-cluster-service'], undefined, process.env);
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-foreign-'));
  const env = { IPFS_CLUSTER_PATH: folder };
  await runExecutable(binary, ['init'], { env });
  const child = execa(binary, ['daemon'], { env, stdio: 'ignore', detached: true, reject: false });
  const { nodeChildProcess: running } = child;
  const alive = (): boolean => running.exitCode === null && running.signalCode === null;
  const end = async (): Promise<void> => {
    child.kill('SIGKILL');
    await child;
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await until(`a foreign ipfs-cluster-service on port ${foreignPort}`, startMsMax, async () => {
      if (!alive())
        throw new ExitError('failure', `the foreign service ended: is a port of it taken?`);
      return pinningAnswers();
    });
    return { alive, end };
  } catch (thrown) {
    await end();
    throw thrown;
  }
}
