/** `ipfs files` gives the same listings, bytes and errors with each engine as with a real kubo. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, freePorts } from '../e2e/cluster.ts';
import { startKubo } from './foreign-daemons.ts';
import { compareWithKubo } from './mfs-oracle.ts';

const seeds = { embedded: [1, 2, 3], kubo: [4, 5] };

test.each(['embedded', 'kubo'] as const)(
  'random sequences of files commands, with the engine %s',
  async (engine) => {
    const scratch = mkdtempSync(join(tmpdir(), 'bellwether-mfs-'));
    onTestFinished(() => rmSync(scratch, { recursive: true, force: true }));
    async function kuboIn(name: string) {
      const daemon = await startKubo(join(scratch, name));
      onTestFinished(() => daemon.end());
      return daemon;
    }
    const kubo = await kuboIn('oracle');
    const own = engine === 'kubo' ? await kuboIn('own') : null;
    const [port = 0] = await freePorts(1);
    const config = {
      clusterApi: { proxyPort: port },
      ...(own && { content: { engine }, daemons: { ipfs: { mode: 'external', url: own.url } } }),
    };
    const cluster = await createCluster({ names: ['master-1'], configOf: () => config });
    onTestFinished(() => cluster.stop());
    cluster.startAll();
    await cluster.leader();
    const sides = { kubo, port, token: cluster.token('master-1'), scratch };
    for (const seed of seeds[engine]) await compareWithKubo(sides, seed, 120);
    if (own !== null) expect(await own.ipfs('files', 'ls')).not.toMatch(/^(a|b|ü c)$/m);
  },
  600_000,
);
