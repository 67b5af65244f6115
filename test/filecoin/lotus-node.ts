/** The real Lotus under an agent, and snapshots for it. `scripts/checks/lotus` runs these tests. */
import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { CarReader, CarWriter } from '@ipld/car';
import * as dagCbor from '@ipld/dag-cbor';
import { blake2b } from '@noble/hashes/blake2.js';
import { CID } from 'multiformats/cid';
import { create as createDigest } from 'multiformats/hashes/digest';
import { onTestFinished } from 'vitest';
import type { DaemonView } from '../../src/daemons/api.ts';
import { until } from '../e2e/cluster.ts';
import { createDaemonCluster } from '../e2e/daemon-cluster.ts';

export const lotusBinary = process.env.BELLWETHER_TEST_LOTUS ?? '';
const addresses = Object.values(networkInterfaces()).flat();
if (lotusBinary === '' || addresses.some((address) => address?.internal === false))
  throw new Error(
    'Lotus may run only on a network with nothing but loopback: scripts/checks/lotus',
  );

export const name = 'master-1';

/** Lotus exits if it cannot resolve its bootstrap peers, even if it does not use them. */
const offline = {
  bootstrap: false,
  LOTUS_P2P_BOOTSTRAPPERS:
    '/ip4/127.0.0.1/tcp/9/p2p/12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf',
};

export const managed = (settings: object = {}, more: object = {}): object => ({
  mode: 'managed',
  binary: lotusBinary,
  settings: { ...offline, ...settings },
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

/** Positions in a block header, and the multihash of its CID. */
const header = { parents: 5, height: 7, timestamp: 12 };
const blake2b256 = 0xb220;

/** Writes an export of genesis again, with a head on top. An import checks no signatures. */
export async function writeSnapshot(
  genesisFile: string,
  file: string,
  head: { height: number; ageS: number },
): Promise<void> {
  const genesis = await CarReader.fromBytes(readFileSync(genesisFile));
  const [root] = await genesis.getRoots();
  const block = root && (await genesis.get(root));
  if (!block) throw new Error(`${genesisFile} has no root`);
  const fields = dagCbor.decode<unknown[]>(block.bytes);
  fields[header.parents] = [root];
  fields[header.height] = head.height;
  fields[header.timestamp] = Math.floor(Date.now() / 1000) - head.ageS;
  const bytes = dagCbor.encode(fields);
  const cid = CID.createV1(dagCbor.code, createDigest(blake2b256, blake2b(bytes, { dkLen: 32 })));
  const { writer, out } = CarWriter.create([cid]);
  const written = buffer(out);
  await writer.put({ cid, bytes });
  for await (const other of genesis.blocks()) await writer.put(other);
  await writer.close();
  writeFileSync(file, await written);
}
