/** Which settings of ipfs-cluster get a warning from `config check`. */
import { expect, test } from 'vitest';
import type { DaemonsOptions } from '#daemons/options.ts';
import { checkDaemons } from '#daemons/preflight.ts';

test.each([
  ['CLUSTER_STATELESS_CONCURRENTPINS', null],
  ['CLUSTER_CRDT_BATCHING_MAXBATCHAGE', null],
  ['CLUSTER_PEBBLE_PEBBLEOPTIONS_CACHESIZEBYTES', null],
  ['CLUSTER_CONCURRENT_PINS', '; it has CLUSTER_STATELESS_CONCURRENTPINS'],
  ['CLUSTER_METRICTTL', ''],
  ['CLUSTER_PEERNAM', ''],
])('%s', (name, hint) => {
  const options = { mode: 'managed', binary: process.execPath, settings: { [name]: 3 } };
  const daemons = { ipfs_cluster_follow: options } as DaemonsOptions;
  expect(checkDaemons({ daemons, role: null, workersMayLead: true }, {})).toEqual(
    hint === null ? [] : [`ipfs-cluster 1.1 does not know the setting ${name}${hint}`],
  );
});
