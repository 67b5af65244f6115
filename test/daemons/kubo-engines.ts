/** Content engines on real kubos, without agents. The test tells each engine about its kubo. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ContentEngine } from '#content/api.ts';
import type { KuboLink } from '#content/stores/kubo/kubo-link.ts';
import type { EmbeddedOptions } from '#content/stores/options.ts';
import { createEmbeddedEngine, type EngineEvent } from '#content/thread/embedded-engine.ts';
import { contentConformance } from '../conformance/content.ts';
import { type ForeignKubo, startKubo } from './foreign-daemons.ts';

export const pinName = 'bellwether:test';

export const linkTo = (url: string, hasPeers = false): KuboLink & { state: 'up' } => ({
  state: 'up',
  endpoint: { url, authorization: null, tls: null },
  hasPeers,
  ownsRepo: true,
});

export type Lab = Awaited<ReturnType<typeof openLab>>;

export async function openLab() {
  const base = await mkdtemp(join(tmpdir(), 'bellwether-engines-'));
  const kubos: ForeignKubo[] = [];
  const engines: ContentEngine[] = [];
  const events: EngineEvent[] = [];
  return {
    base,
    events,
    kubo: async (name: string): Promise<ForeignKubo> => {
      const kubo = await startKubo(join(base, `kubo-${name}`));
      kubos.push(kubo);
      return kubo;
    },
    /** Starts an engine in the folder `name`. Without a link it has no kubo. */
    engine: async (
      name: string,
      engine: ContentEngine['name'],
      link: KuboLink | null,
      more: Partial<EmbeddedOptions> = {},
    ) => {
      const made = createEmbeddedEngine(
        { report: (event) => events.push(event) },
        {
          dir: join(base, name),
          listen: ['/ip4/127.0.0.1/tcp/0'],
          networkKey: '0123456789abcdef'.repeat(4),
          backoffMsMax: 1000,
          kubo: link === null ? undefined : { engine, pinName, link, auditMs: 300 },
          ...more,
        },
      );
      engines.push(made);
      await made.start();
      return made;
    },
    close: async (): Promise<void> => {
      await Promise.all(engines.map((engine) => engine.stop()));
      await Promise.all(kubos.map((kubo) => kubo.end()));
      await rm(base, { recursive: true });
    },
  };
}

export function introduce(...engines: ContentEngine[]): void {
  for (const engine of engines) engine.setProviders(engines.map((one) => one.provider()));
}

/** Runs the conformance suite on three engines of this kind, each with its own kubo. */
export const conformanceOnKubo = (name: 'kubo' | 'ipfs-cluster'): void =>
  contentConformance(name, async () => {
    const lab = await openLab();
    const start = async (node: string) =>
      lab.engine(node, name, linkTo((await lab.kubo(node)).url));
    return { engines: await Promise.all(['a', 'b', 'c'].map(start)), close: lab.close };
  });
