/** Real agents whose real Lotus nodes follow a test chain. */
import { globSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Status } from '#api/client/index.ts';
import { present } from '#base/assert.ts';
import { getJson, until } from '../../e2e/cluster.ts';
import { createDaemonCluster } from '../../e2e/daemon-cluster.ts';
import { nodeBinary } from '../../e2e/program.ts';
import { startHaproxy } from '../../haproxy.ts';
import { type Chain, startChain } from '../chain/chain.ts';
import { epochMs, lotusBinary, rpcAt, rpcIn } from '../chain/lotus-program.ts';

export const withinEpochs = (epochs: number) => ({ timeout: epochs * epochMs, interval: 250 });

export const managing = (settings: object, more: object = {}) => ({
  openProbes: true,
  daemons: { lotus: { mode: 'managed', binary: lotusBinary, settings, ...more } },
});

export async function createFleet(
  names: readonly string[],
  configOf: (chain: Chain, name: string) => Record<string, unknown>,
) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-chain-'));
  const chain = await startChain(join(dir, 'chain'));
  const options = {
    dir,
    zoneOf: (name: string) => name,
    configOf: (name: string) => configOf(chain, name),
  };
  const cluster = await createDaemonCluster(names, {}, options);
  const stops = [chain.stop, cluster.stop];
  const repoOf = (name: string): string => join(cluster.node(name).data, 'daemons/lotus/home');
  const rpcOf = (name: string) => rpcIn(repoOf(name));
  const lotusOf = async (name: string) => present(await cluster.view(name, 'lotus'), 'an answer');
  const running = (): string[] => names.filter((name) => cluster.node(name).running());
  const pageOf = (name: string) => getJson<Status>(`${cluster.node(name).url}/status`);

  /** For each running member, the code and the nodes of each incident that it shows. */
  async function incidents(): Promise<(string[] | undefined)[]> {
    const pages = await Promise.all(running().map(pageOf));
    return pages.map((page) =>
      page?.incidents.map(({ code, nodes }) => `${code} ${nodes.toSorted()}`),
    );
  }

  /** Judged by the nodes' own heads, and then by what every agent says. */
  async function isWell(): Promise<true | null> {
    const keyOf = ({ Cids }: { Cids: unknown }): string => JSON.stringify(Cids);
    const rpcs = [chain.rpc, ...running().map(rpcOf)];
    const heads = await Promise.all(rpcs.map((rpc) => rpc('ChainHead').then(keyOf, String)));
    const isCalm = (page: Status | null): boolean =>
      page?.incidents.length === 0 &&
      page.members.filter((member) => member.chain?.state === 'synced').length === running().length;
    return (
      (new Set(heads).size === 1 && (await Promise.all(running().map(pageOf))).every(isCalm)) ||
      null
    );
  }

  async function balance() {
    const nodes = running().map(async (name) => ({
      name,
      id: await rpcOf(name)('ID'),
      lotus: (await lotusOf(name)).url ?? '',
      agent: cluster.node(name).url,
    }));
    const known = await Promise.all(nodes);
    const haproxy = await startHaproxy(dir, known);
    stops.unshift(haproxy.stop);
    const rpc = rpcAt(haproxy.url);
    async function answerers(): Promise<string[]> {
      const seen = new Set<string>();
      for (let call = 0; call < 3 * known.length; call++) {
        const answer = await rpc('ID').catch(String);
        seen.add(known.find(({ id }) => id === answer)?.name ?? answer);
      }
      return [...seen].sort();
    }
    return { rpc, answerers };
  }

  return {
    ...cluster,
    chain,
    repoOf,
    rpcOf,
    lotusOf,
    pageOf,
    incidents,
    balance,
    outputOf: (name: string): string => readFileSync(join(repoOf(name), '../output.log'), 'utf8'),
    peakMegabytesOf: (name: string): number => {
      const status = readFileSync(`/proc/${cluster.node(name).pid()}/status`, 'utf8');
      return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) * 1.024e-3);
    },
    /** The files of renewals in all repositories. */
    leftovers: (): string[] =>
      names.flatMap((name) =>
        globSync(join(repoOf(name), '**/bellwether-{old,snapshot*,renewal*}')),
      ),
    allIsWell: () =>
      until('all nodes follow the chain', isWell, {
        deadlineMs: 45 * epochMs,
        everyMs: 1000,
        seen: () => Promise.all([incidents(), ...running().map(lotusOf)]),
      }),
    cli: (name: string, ...words: string[]) =>
      execa(nodeBinary(), [cluster.program, ...words, '--data', cluster.node(name).data], {
        reject: false,
        all: true,
      }),
    stop: async (): Promise<void> => {
      for (const stop of stops) await stop();
    },
  };
}
