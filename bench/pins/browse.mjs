// What the dashboard's Files page waits for, in Chromium: sorting 100,000 pins (--count), their last
// page, a folder of as many entries, and a text file of 10 GB. The pins are written straight into
// the data folders. The file repeats one block, so it takes little disk.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { CarWriter } from '@ipld/car';
import * as dagPb from '@ipld/dag-pb';
import { importer } from 'ipfs-unixfs-importer';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { chromium } from 'playwright-core';
import { actingLeader, pageOf, until } from '#cli/demo/wait.ts';
import { rawCode } from '#content/ipld/cid-text.ts';
import { command, startCluster } from '../harness/cluster.mjs';
import { median, row } from '../harness/figures.mjs';
import {
  allReporting,
  allVerified,
  countOf,
  hourMs,
  restingConfig,
  secondsOf,
} from './pins-load.mjs';
import { seedPins } from './pins-seed.mjs';

const pageSize = 50;

/** The UnixFS data of a file of equal parts: its type, its size, and the size of each part. */
function fileData(parts, bytes) {
  const field = (tag, value) => [
    tag,
    ...varint.encodeTo(value, Buffer.alloc(varint.encodingLength(value))),
  ];
  const sizes = Array(parts).fill(field(0x20, bytes)).flat();
  return Uint8Array.from([...field(0x08, 2), ...field(0x18, parts * bytes), ...sizes]);
}

/** A CAR with two roots: a sharded folder of `count` entries, and the large file. */
async function writeCar(path, count) {
  const blocks = new Map();
  const store = { put: (cid, bytes) => blocks.set(String(cid), { cid, bytes }) && cid };
  const put = async (code, bytes) =>
    store.put(CID.createV1(code, await sha256.digest(bytes)), bytes);
  const content = Buffer.from('an entry\n');
  const entries = Array.from({ length: count }, (_, n) => ({ path: `folder/${n}.txt`, content }));
  let folder = null;
  for await (const { cid } of importer(entries, store)) folder = cid;

  let bytes = 1_000_000;
  let file = await put(rawCode, Buffer.alloc(bytes, 'a line of text\n'));
  for (const width of [100, 100]) {
    const Data = fileData(width, bytes);
    const Links = Array(width).fill({ Hash: file, Tsize: bytes });
    file = await put(dagPb.code, dagPb.encode({ Data, Links }));
    bytes *= width;
  }
  const { writer, out } = CarWriter.create([folder, file]);
  const car = buffer(out);
  for (const block of blocks.values()) await writer.put(block);
  await writer.close();
  writeFileSync(path, await car);
  return { folder, file };
}

/** The parameter that leads to the last page by name. */
async function lastCursor(node, count) {
  const offset = Math.max(0, Math.min(100_000, count - pageSize) - 1);
  return (await node.client().listFiles({ offset, limit: 1 })).next ?? '';
}

export async function run({ count: given, rounds, say }) {
  const count = countOf(given, 100_000);
  execFileSync(join(import.meta.dirname, '../../scripts/install-peers'), ['chromium']);
  const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
  const three = await startCluster(say, restingConfig);
  const { cluster, ending } = three;
  const { nodes } = cluster;
  let browser = null;
  try {
    await allReporting(cluster);
    const pages = await Promise.all(nodes.slice(0, 2).map(pageOf));
    for (const { name } of nodes) ending.add(name);
    await Promise.all(nodes.map(({ name }) => cluster.kill(name)));
    const peers = pages.map(({ node }) => node.peerId);
    say(`seeded in ${await secondsOf(() => seedPins(nodes, peers, count))} s`);
    const car = join(nodes[0].data, '..', 'large.car');
    const { folder, file } = await writeCar(car, count);
    for (const { name } of nodes) cluster.start(name);
    const node = cluster.node((await until('a leader', hourMs, () => actingLeader(cluster))).name);
    await allVerified(node, count);
    await command(node, ['add', '--car', car, '--name', 'large']);

    browser = await chromium.launch({ executablePath });
    const page = await browser.newPage();
    const after = encodeURIComponent(await lastCursor(node, count));
    const lastPage = `files?cid=${folder}&offset=${Math.max(0, count - 500)}`;
    const places = [
      ['pins by name', 'files', 'tbody tr'],
      ['pins by size', 'files?sort=size&descending=true', 'tbody tr'],
      ['pins by date', 'files?sort=date&descending=true', 'tbody tr'],
      ['the last page of pins by name', `files?after=${after}`, 'tbody tr'],
      [`a folder of ${count} entries`, `files?cid=${folder}`, 'tbody tr'],
      // The agent remembers where the pages start that it has passed, so only one round is a jump.
      ['a first jump to its last page', lastPage, 'tbody tr', 1],
      ['its last page, after the earlier ones', lastPage, 'tbody tr'],
      ['the preview of a file of 10 GB', `files?cid=${file}`, '.preview pre'],
    ];
    const rows = [];
    for (const [what, place, shown, repeats = Number(rounds)] of places) {
      const times = [];
      for (let round = 0; round < repeats; round++) {
        await page.goto(`${node.statusUrl}/#/alerts`);
        await page.getByRole('region', { name: 'Silences' }).waitFor();
        const open = async () => {
          await page.goto(`${node.statusUrl}/#/${place}`);
          await page.waitForFunction(
            (selector) => document.querySelector(selector),
            `main:not(:has([aria-label="Silences"])) ${shown}`,
          );
        };
        times.push(1000 * (await secondsOf(open)));
      }
      rows.push(row({ what, unit: 'ms', ours: median(times), digits: 0 }));
      say(`${what}: ${times.map(Math.round).join(', ')} ms`);
    }
    return { rows, count, profileText: `${count} pins` };
  } finally {
    await browser?.close();
    await three.end();
  }
}
