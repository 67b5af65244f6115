/** One DAG with every kind of block that a gateway serves, as a CAR. */
import { encode as encodeCbor } from '@ipld/dag-cbor';
import { encode as encodeJson } from '@ipld/dag-json';
import * as dagPb from '@ipld/dag-pb';
import { importer } from 'ipfs-unixfs-importer';
import { fixedSize } from 'ipfs-unixfs-importer/chunker';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { sha256 } from 'multiformats/hashes/sha2';
import { carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { bytesOf } from '../conformance/content.ts';

const redirects = `/old/:slug /new/:slug 302
/moved /hello.txt
/gone /missing.html 410
/app/* /index.html 200
`;

export async function gatewayFixture() {
  const blocks = new Map<CID, Uint8Array>();
  async function put(code: number, bytes: Uint8Array): Promise<CID> {
    const cid = CID.createV1(code, await sha256.digest(bytes));
    blocks.set(cid, bytes);
    return cid;
  }
  async function folderOf(files: Record<string, string | Uint8Array>, options = {}): Promise<CID> {
    const entries = Object.entries(files).map(([path, text]) => ({
      path,
      content: Buffer.from(text),
    }));
    const target = { put: async (cid: CID, bytes: Uint8Array) => blocks.set(cid, bytes) && cid };
    const how = { wrapWithDirectory: true, chunker: fixedSize({ chunkSize: 256 }), ...options };
    let root = '';
    for await (const { cid } of importer(entries, target as never, how)) root = `${cid}`;
    return CID.parse(root);
  }

  const site = await folderOf({
    'index.html': '<!doctype html><h1>home</h1>',
    'missing.html': '<!doctype html><h1>missing</h1>',
    'hello.txt': 'hello world\n',
    'data.json': '{"a":1}',
    'style.css': 'a{}',
    'large.bin': bytesOf(1, 1000),
    'repeated.bin': new Uint8Array(1024),
    'ą/ę %?.txt': 'odd',
    'empty.txt': '',
    _redirects: redirects,
  });
  const many = Object.fromEntries(Array.from({ length: 60 }, (_, n) => [`${n}.txt`, `file ${n}`]));
  const sharded = await folderOf(many, { shardSplitThresholdBytes: 1 });
  const old = await folderOf({ 'a.bin': bytesOf(2, 1000) }, { cidVersion: 0, rawLeaves: false });
  const link = await put(0x70, dagPb.encode({ Data: Buffer.from('\x08\x04\x12\x01a'), Links: [] }));
  const inline = CID.createV1(0x55, identity.digest(Buffer.from('inline text')));
  const Links = Object.entries({ inline, link }).map(([Name, Hash]) => ({ Name, Hash }));
  const special = await put(0x70, dagPb.encode({ Data: Uint8Array.of(8, 1), Links }));
  const json = await put(0x0200, Buffer.from('{ "plain": true }'));
  const cbor = await put(0x51, encodeCbor({ plain: true }));
  const dagJson = await put(0x0129, encodeJson({ inner: { json, number: 1 } }));
  const dagCbor = await put(0x71, encodeCbor({ inner: { dagJson, number: 1 }, cbor }));
  const cids = { site, sharded, old, special, inline, json, cbor, dagJson, dagCbor };
  const root = await put(0x71, encodeCbor(cids));
  const sections = [...blocks].flatMap(([cid, bytes]) => [
    sectionHead(cid.bytes, bytes.length),
    bytes,
  ]);
  return { ...cids, root, car: Buffer.concat([carHeader([root]), ...sections]) };
}
