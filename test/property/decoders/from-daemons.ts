/** Decoders of what the programs beside the agent answer and print. */

import { Readable } from 'node:stream';
import { hideCredentials } from '#base/secrets.ts';
import { gpusOf } from '#cluster/health/gpu.ts';
import { verifySnapshot } from '#content/ipld/chain-snapshot.ts';
import { classifyCluster } from '#daemons/cluster/home.ts';
import * as cluster from '#daemons/cluster/rest.ts';
import { type DaemonClient, readAnswer } from '#daemons/daemon-client.ts';
import { exitReason } from '#daemons/exit-reason.ts';
import { createKubo } from '#daemons/kubo/kubo.ts';
import { probeKubo, takeStock } from '#daemons/kubo/kubo-rpc.ts';
import { decodeExportMessage } from '#daemons/lotus/chain-export.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import { probeHead, probeLotus, takeLotusStock } from '#daemons/lotus/lotus-probe.ts';
import { createLotusRpc } from '#daemons/lotus/lotus-rpc.ts';
import { findNonceGaps } from '#daemons/lotus/nonce-gaps.ts';
import { readMarks, readPeerIds, readUpgrades } from '#fleet/filecoin/chain-reader.ts';
import type { Decode, Decoders } from './decoder.ts';

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('utf8');
const { signal } = new AbortController();

/** A daemon that answers every question with the same text. */
let answer = '';
const client: DaemonClient = {
  url: 'http://127.0.0.1:1',
  authorization: null,
  json: async (schema) => readAnswer(schema, answer, 'GET /'),
  found: async (schema) => readAnswer(schema, answer, 'GET /'),
  lines: async (schema) =>
    answer
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => readAnswer(schema, line, 'GET /')),
  each: async (schema, ask, visit) => (await client.lines(schema, ask)).forEach(visit),
  bytes: async () => Buffer.from(answer),
  status: async () => 200,
  close: async () => undefined,
};
const rpc = createLotusRpc(client, signal);

const answered =
  (ask: () => Promise<unknown>): Decode =>
  (bytes) => {
    answer = textOf(bytes);
    return ask();
  };

const adapters = [
  createKubo({ role: 'master', networkKey: async () => null }),
  createLotus(),
  { classify: classifyCluster },
];

/** What a daemon printed before it ended. */
async function readLastOutput(bytes: Uint8Array): Promise<void> {
  const lines = textOf(bytes).split('\n').map(hideCredentials);
  const output = {
    after: async () => ({ lines, cursor: '' }),
    tail: async () => ({ lines, cursor: '' }),
  };
  for (const adapter of adapters)
    await exitReason(
      { adapter, output, outputFrom: '', oomBefore: null },
      { code: 1, signal: null },
    );
}

export const fromDaemons: Decoders = {
  readLastOutput,
  gpusOf: (bytes) => gpusOf(textOf(bytes)),
  kuboId: answered(() => probeKubo(client, signal)),
  kuboStock: answered(() => takeStock(client, signal, 1)),
  clusterId: answered(() => cluster.askId(client, null, signal)),
  clusterPins: answered(() => cluster.ownPins(client, 'own', signal)),
  clusterAllocations: answered(() => cluster.allocations(client, signal)),
  clusterMetrics: answered(() => cluster.pingingPeers(client, signal)),
  lotusHead: answered(async () =>
    probeLotus(rpc, await probeHead(rpc), {
      blockDelayS: 30,
      nodeType: 'forest',
      nowS: 1_800_000_000,
    }),
  ),
  decodeExportMessage: (bytes) => decodeExportMessage(textOf(bytes)),
  verifySnapshot: (bytes) => verifySnapshot(Readable.from([bytes])),
  lotusMarks: answered(() => readMarks(rpc, null)),
  lotusPeers: answered(() => readPeerIds(rpc)),
  lotusUpgrades: answered(() => readUpgrades(rpc, 1)),
  lotusNonceGaps: answered(() => findNonceGaps(rpc, ['f01'])),
  lotusStock: answered(() => takeLotusStock(rpc)),
};
