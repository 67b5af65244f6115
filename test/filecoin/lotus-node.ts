/** The real Lotus under an agent, with the genesis of a test chain and no peer. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';
import type { DaemonView } from '#daemons/api.ts';
import { until } from '../e2e/cluster.ts';
import { createDaemonCluster } from '../e2e/daemon-cluster.ts';
import { startChain } from './chain/chain.ts';
import { lotusBinary } from './chain/lotus-program.ts';

export const name = 'master-1';

const dir = mkdtempSync(join(tmpdir(), 'bellwether-chain-'));
export const chain = await startChain(dir);
afterAll(async () => {
  await chain.stop();
  rmSync(dir, { recursive: true });
});

export const managed = (settings: object = {}, more: object = {}): object => ({
  mode: 'managed',
  binary: lotusBinary,
  settings: { ...chain.alone, ...settings },
  ...more,
});

export const isAnswering = ({ state, checkError, finding }: DaemonView): boolean =>
  state === 'running' && checkError === null && finding !== null;

export const problemsOf = ({ finding }: DaemonView): string[] =>
  finding?.problems.map(({ code }) => code) ?? [];

/** Starts an agent with these options for Lotus, for the rest of the test. */
export async function startAgent(lotus: object) {
  const cluster = await createDaemonCluster([name], { coolDownMs: 2000, lotus });
  onTestFinished(cluster.stop);
  cluster.start(name);
  const seen = () => cluster.view(name, 'lotus');
  const lotusUntil = (what: string, isWanted: (view: DaemonView) => boolean) =>
    until(
      `Lotus ${what}`,
      async () => {
        const view = await seen();
        return view !== null && isWanted(view) ? view : null;
      },
      { deadlineMs: 40_000, everyMs: 20, seen },
    );
  return { ...cluster, lotusUntil };
}
