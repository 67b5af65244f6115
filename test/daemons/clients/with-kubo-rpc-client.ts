/** The calls of an application that uses kubo-rpc-client. Arguments: the port and the token. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { create } from 'kubo-rpc-client';

const [port, token] = process.argv.slice(2);
const ipfs = create({
  url: `http://127.0.0.1:${port}`,
  headers: { authorization: `Bearer ${token}` },
});

async function step(name: string, call: () => unknown): Promise<void> {
  console.log(`== ${name}`);
  try {
    console.log(JSON.stringify(await call()));
  } catch (thrown) {
    console.log(
      name.startsWith('fails:') ? 'raised' : `raised ${thrown} ${(thrown as Error).cause}`,
    );
  }
}

const all = Array.fromAsync;
const digest = async (bytes: AsyncIterable<Uint8Array>): Promise<string> =>
  createHash('sha256')
    .update(await buffer(bytes))
    .digest('hex');

const large = readFileSync('site/deep/large.bin');
const files = [
  { path: 'app/index.html', content: 'from kubo-rpc-client' },
  { path: 'app/large', content: large },
];
const added = await all(ipfs.addAll(files));
const [page, file, app] = added.map(({ cid }) => cid);
if (!page || !file || !app) throw new Error('the folder was not added');
const node = await ipfs.dag.put({ app, n: { m: 1 } }, { pin: true });

await step('addAll', () => added);
await step('isOnline', () => ipfs.isOnline());
await step('id', async () => (await ipfs.id()).addresses.length > 0);
await step('version', async () => (await ipfs.version()).version.slice(0, 6));
await step('add', () =>
  ipfs.add({ path: 'large', content: large }, { cidVersion: 1, chunker: 'size-1048576' }),
);
await step('add wrapped', () => ipfs.add({ path: 'x', content: 'x' }, { wrapWithDirectory: true }));
await step('cat', () => digest(ipfs.cat(`${app}/large`, { offset: 262_000, length: 999 })));
await step('fails: cat a folder', () => digest(ipfs.cat(app)));
await step('get', async () => (await buffer(ipfs.get(app))).includes('from kubo-rpc-client'));
await step('ls', async () => (await all(ipfs.ls(app))).map(({ name, size }) => [name, size]));
await step('refs', () => all(ipfs.refs(app, { recursive: true, unique: true })));
await step('resolve', () => ipfs.resolve(`/ipfs/${app}/large`));
await step('dag.get', () => ipfs.dag.get(node, { path: '/n/m' }));
await step('dag.resolve', () => ipfs.dag.resolve(node, { path: '/n/m' }));
await step('dag.export', () => digest(ipfs.dag.export(node)));
await step('dag.import', async () => all(ipfs.dag.import([await buffer(ipfs.dag.export(file))])));
await step('block', async () => ipfs.block.stat(await ipfs.block.put(Buffer.from('a block'))));
await step('block.get', async () => (await ipfs.block.get(page)).length);
await step('pin.add', () => ipfs.pin.add(page));
await step('pin.ls', async () => (await all(ipfs.pin.ls())).some(({ cid }) => cid.equals(page)));
await step('pin.rm', () => ipfs.pin.rm(page));
await step('fails: pin.rm again', () => ipfs.pin.rm(page));
await step('swarm.peers', () => ipfs.swarm.peers());
await step('stats.bw', async () => (await all(ipfs.stats.bw())).length);
await step('files.stat', async () => (await ipfs.files.stat('/')).type);
await step('key.list', async () => Array.isArray(await ipfs.key.list()));
