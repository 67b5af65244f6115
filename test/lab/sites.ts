/** Real agents at distant sites, each in a network namespace and a zone of its own. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { createNetwork, httpPort, meshPort, type Network } from '../chaos/network.ts';
import type { Wire } from '../chaos/wire.ts';
import { type Cluster, type ClusterOptions, createCluster } from '../e2e/cluster.ts';

export interface Sites {
  readonly cluster: Cluster;
  readonly network: Network;
  readonly wire: Wire;
  /** A node's number in the network. */
  numberOf(name: string): number;
  /** A request to a node's API, with its token. Clients are near every node. */
  ask(name: string, path: string, init?: RequestInit): Promise<Response>;
}

export type SiteOptions = Pick<ClusterOptions, 'names' | 'configOf' | 'programOf'> & {
  readonly preset?: 'lan' | 'wan';
};

/** Gives `play` the sites with their agents not yet started, and removes them afterwards. */
export async function withSites(
  options: SiteOptions,
  play: (sites: Sites) => Promise<void>,
): Promise<void> {
  const { names, preset = 'wan', configOf } = options;
  const network = await createNetwork({ nodes: names.length, through: 'wire' });
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-lab-'));
  const cluster = await createCluster({
    ...options,
    dir,
    zoneOf: (name) => `site-${name}`,
    configOf: (name) => ({ timing: { preset }, ...configOf?.(name) }),
    places: names.map((name, node) => ({
      host: network.address(node),
      httpPort,
      meshPort,
      data: join(dir, name),
      wrapper: ['nsenter', `--net=/run/netns/${network.namespace(node)}`, '--'],
    })),
  });
  const ask: Sites['ask'] = (name, path, init = {}) =>
    fetch(`${cluster.node(name).url}${path}`, {
      ...init,
      headers: { authorization: `Bearer ${cluster.token(name)}`, ...init.headers },
    });
  const wire = present(network.wire, 'the wire');
  try {
    await play({ cluster, network, wire, ask, numberOf: (name) => names.indexOf(name) });
  } finally {
    await cluster.stop();
    network.close();
  }
}
