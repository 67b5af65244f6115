/**
 * Records an object with tags, and a flat and a sharded folder with metadata, as this checkout
 * writes them: `node test/formats/record-s3-metadata.ts test/fixtures/formats/s3-metadata-N`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '../../src/base/assert.ts';
import { parseCid } from '../../src/content/formats/cid-text.ts';
import { cidOfWalkKey } from '../../src/content/formats/dag-walk.ts';
import { folderEtag } from '../../src/content/formats/objects/info-field.ts';
import { encodeObjectNode } from '../../src/content/formats/objects/object-node.ts';
import { createFolderBlocks, linkTo } from '../../src/content/formats/tree-edit/folder-blocks.ts';
import { emptyFolder } from '../../src/content/formats/tree-edit/folders.ts';
import { withTags } from '../../src/s3/http/tagging.ts';

const target = present(process.argv[2], 'the folder of the recording');
mkdirSync(target); // a recording is never replaced
const info = { etag: folderEtag, headers: withTags({ 'x-amz-meta-mode': '448' }, 'a=&b=%C3%BC') };
const empty = parseCid('bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku', 'cid');
const object = encodeObjectNode({ cid: empty, size: 0 }, { bytes: 0, modifiedAtMs: 1500, info });

const { write, written } = createFolderBlocks(async () => object.block);
const marked = { attributes: { mtime: '1.5' }, info };
const flat = await write({ ...marked, isShard: false, links: [linkTo('a', object)] });
// The hash of the name `a` begins with 0x85.
const sharded = await write({ ...marked, isShard: true, links: [linkTo('85a', object)] });
const root = await write({
  ...emptyFolder,
  links: [linkTo('flat', flat), linkTo('sharded', sharded)],
});

const base64Of = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
const blocks = { [`${object.cid}`]: base64Of(object.block) };
for (const [key, bytes] of written) blocks[`${cidOfWalkKey(key)}`] = base64Of(bytes);
const recording = { root: `${root.cid}`, info, blocks };
writeFileSync(join(target, 'tree.json'), `${JSON.stringify(recording, null, 1)}\n`);
