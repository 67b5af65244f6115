// Imports a CAR of 2 GB into one agent and reports how much its peak memory rises above that at
// rest. The CAR is made while it is sent: leaves of one of two shapes below one dag-cbor root.
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { encode } from '@ipld/dag-cbor';
import { encode as encodePb } from '@ipld/dag-pb';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { create } from 'multiformats/hashes/digest';
import { request } from 'undici';
import { createCluster, until } from '../../test/e2e/cluster.ts';
import { median, row } from '../harness/figures.mjs';

const carBytes = 2 ** 31;
const shapes = [
  { name: 'raw leaves of 1 MiB', codec: 0x55, leafBytes: 2 ** 20 },
  { name: 'dag-pb leaves of 256 KiB', codec: 0x70, leafBytes: 2 ** 18 },
];
const addedMbMax = 150;

const cidOf = (codec, bytes) =>
  CID.createV1(codec, create(0x12, createHash('sha256').update(bytes).digest()));

function leafOf({ codec, leafBytes }, i) {
  const bytes = Buffer.alloc(leafBytes, `leaf ${i} `);
  return codec === 0x55 ? bytes : encodePb({ Data: bytes, Links: [] });
}

function section(...parts) {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  return [varint.encodeTo(length, new Uint8Array(varint.encodingLength(length))), ...parts];
}

function* carOf(shape, links) {
  const block = encode(links);
  const root = cidOf(0x71, block);
  yield* section(encode({ version: 1, roots: [root] }));
  yield* section(root.bytes, block);
  for (const [i, link] of links.entries()) yield* section(link.bytes, leafOf(shape, i));
}

const megabytes = (pid, field) =>
  (Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) *
    1024) /
  1e6;

async function measure(shape, links) {
  const cluster = await createCluster({ names: ['master-1'] });
  try {
    cluster.startAll();
    await cluster.leader();
    const node = cluster.node('master-1');
    await until(
      'the content engine',
      async () => (await cluster.status('master-1'))?.replication ?? null,
      { deadlineMs: 30_000 },
    );
    writeFileSync(`/proc/${node.pid()}/clear_refs`, '5'); // resets the peak
    const [before, beganMs] = [megabytes(node.pid(), 'VmRSS'), performance.now()];
    const { statusCode, body } = await request(`${node.url}/v1/content?name=bench&min=1`, {
      method: 'POST',
      headers: {
        authorization: `Bearer ${cluster.token('master-1')}`,
        'content-type': 'application/vnd.ipld.car',
      },
      body: carOf(shape, links),
    });
    const answer = await body.json();
    if (statusCode !== 201 || answer.blocks !== links.length + 1)
      throw new Error(JSON.stringify(answer));
    return {
      addedMb: megabytes(node.pid(), 'VmHWM') - before,
      seconds: (performance.now() - beganMs) / 1000,
    };
  } finally {
    await cluster.stop();
  }
}

export async function run({ rounds, say }) {
  const rows = [];
  let ok = true;
  for (const shape of shapes) {
    const length = carBytes / shape.leafBytes;
    const links = Array.from({ length }, (_, i) => cidOf(shape.codec, leafOf(shape, i)));
    const results = [];
    for (let round = 1; round <= rounds; round++) {
      results.push(await measure(shape, links));
      say(`${shape.name}, round ${round}: ${JSON.stringify(results.at(-1))}`);
    }
    const addedMb = Math.max(...results.map((each) => each.addedMb));
    const seconds = median(results.map((each) => each.seconds));
    ok &&= addedMb < addedMbMax;
    rows.push(
      row({ what: `${shape.name}: most memory added`, unit: 'MB', ours: addedMb }),
      row({ what: `${shape.name}: speed`, unit: 'MB/s', ours: carBytes / 1e6 / seconds }),
    );
  }
  return {
    rows,
    rounds,
    ok,
    profileText: `${ok ? 'Within' : 'Over'} the limit of ${addedMbMax} MB.`,
  };
}
