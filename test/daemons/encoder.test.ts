/**
 * kubo judges the encoder: under every profile and at each boundary, it gives the same CID, and
 * reads back what was added. Very large files have stand-ins for their leaves, and recorded CIDs.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { decode } from '@ipld/dag-pb';
import type { CID } from 'multiformats/cid';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { fileShapes, importProfiles } from '#content/ipld/import-profile.ts';
import { importSmallFile, importUnixfs } from '#content/ipld/unixfs-import.ts';
import { bytesOf, entriesOf } from '../conformance/content.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { sampleOf } from '../tables.ts';
import { createBlocks, partOf, storeLargeFile } from '../unit/content/ipld/large-files.ts';
import { createHasher, largeSizesOf, recordedCidsOf } from './encoder-oracle.ts';
import { type ForeignKubo, startKubo } from './foreign-daemons.ts';

const shardAboveBytes = 256 * 1024;
const entries = 1000;

const dir = mkdtempSync(join(tmpdir(), 'bellwether-encoder-'));
let kubo: ForeignKubo | undefined;
beforeAll(async () => {
  kubo = await startKubo(join(dir, 'kubo'));
});
afterAll(async () => {
  await kubo?.end();
  rmSync(dir, { recursive: true, force: true });
});

async function rpc(call: string, body: FormData | null = null): Promise<Buffer> {
  const answer = await fetchAsOwner(`${kubo?.url}/api/v0/${call}&offline=true`, {
    method: 'POST',
    body,
  });
  const bytes = Buffer.from(await answer.arrayBuffer());
  if (!answer.ok) throw new Error(`${call}: ${bytes}`);
  return bytes;
}

/** kubo pins the root, so it has checked that the DAG is complete. */
async function handOver(root: CID, { blocks }: ReturnType<typeof createBlocks>): Promise<void> {
  const sections = [...blocks.values()].flatMap(({ cid, bytes }) => [
    sectionHead(cid.bytes, bytes.length),
    bytes,
  ]);
  const body = new FormData();
  body.set('file', new Blob([Buffer.concat([carHeader([root]), ...sections])]));
  expect(`${await rpc('dag/import?pin-roots=true', body)}`).toContain('"PinErrorMsg":""');
}

describe.each(sampleOf(importProfiles, (profile) => profile.startsWith('unixfs-')))(
  '%s',
  (profile) => {
    const { leafBytes, linksMax } = fileShapes[profile];
    let hash: (path: string) => Promise<string>;
    beforeAll(async () => {
      hash = await createHasher(dir, profile);
    });

    async function add(files: Record<string, Uint8Array>) {
      const store = createBlocks();
      const { root } = await importUnixfs(store.put, entriesOf(files), () => undefined, profile);
      return { root, store };
    }

    async function addToBoth(top: string, files: Record<string, Uint8Array>) {
      const folder = mkdtempSync(join(dir, 'files-'));
      for (const [path, bytes] of Object.entries(files)) {
        mkdirSync(dirname(join(folder, path)), { recursive: true });
        writeFileSync(join(folder, path), bytes);
      }
      const { root, store } = await add(files);
      expect(`${root}`).toBe(await hash(join(folder, top)));
      await handOver(root, store);
      return { root, block: await store.load(root) };
    }

    test.for([0, 1, leafBytes - 1, leafBytes, leafBytes + 1])(
      'a file of %d bytes',
      async (size) => {
        const bytes = bytesOf(size, size);
        const { root } = await addToBoth('f', { f: bytes });
        expect((await rpc(`cat?arg=${root}`)).equals(bytes)).toBe(true);
        if (size > leafBytes) return;
        const small = await importSmallFile(async () => undefined, { path: 'f', bytes }, profile);
        expect(`${small.root}`).toBe(`${root}`);
      },
    );

    test.for(largeSizesOf(profile))('a file of %d bytes', async (size) => {
      const store = createBlocks();
      const { cid } = await storeLargeFile(store.put, profile, size);
      expect(readFileSync(recordedCidsOf(profile), 'utf8').split('\n')).toContain(`${size} ${cid}`);
      await handOver(cid, store);
      expect(JSON.parse(`${await rpc(`files/stat?arg=/ipfs/${cid}`)}`).Size).toBe(size);
      const borders = [leafBytes * linksMax, 2 ** 31, 2 ** 32, size].filter((at) => at <= size);
      for (const start of [0, ...borders.map((at) => at - 50)]) {
        const read = await rpc(`cat?arg=${cid}&offset=${start}&length=100`);
        expect(read).toEqual(partOf(size, start, start + 100));
      }
    });

    /** Files whose names have `padding` more characters in all. */
    function folderOf(padding: number): Record<string, Uint8Array> {
      const nameOf = (i: number): string =>
        `${i}`.padEnd(200 + Math.floor((padding + i) / entries), 'n');
      const files = Array.from({ length: entries }, (_, i) => [`d/${nameOf(i)}`, Buffer.from('x')]);
      return Object.fromEntries(files);
    }

    test('the largest flat folder, and the smallest sharded one', async () => {
      const { root, store } = await add(folderOf(0));
      const block = await store.load(root);
      const linkBytes = decode(block).Links.map(
        ({ Name = '', Hash }) => Name.length + Hash.byteLength,
      );
      const counted =
        profile === 'unixfs-v1-2025' ? block.length : linkBytes.reduce((a, b) => a + b);
      for (const over of [0, 1]) {
        const files = folderOf(shardAboveBytes - counted + over);
        const added = await addToBoth('d', files);
        expect(decode(added.block).Links.length === entries).toBe(over === 0);
        const { Objects } = JSON.parse(`${await rpc(`ls?arg=${added.root}`)}`);
        const listed = Objects[0].Links.map(({ Name }: { Name: string }) => `d/${Name}`);
        expect(listed.sort()).toEqual(Object.keys(files).sort());
        expect(`${await rpc(`cat?arg=${added.root}${listed[0].slice(1)}`)}`).toBe('x');
      }
    });
  },
);
