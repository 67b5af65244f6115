/** A user's CAR is pinned whole or not at all. */
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { encode } from '@ipld/dag-cbor';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';
import { sha256 } from 'multiformats/hashes/sha2';
import { afterAll, expect, test } from 'vitest';
import { createEnginePlace, meet } from './engine-fixture.ts';

const place = await createEnginePlace();
afterAll(() => place.close());

const blockOf = async (code: number, bytes: Uint8Array) => ({
  cid: CID.createV1(code, await sha256.digest(bytes)),
  bytes,
});
type Block = { cid: CID; bytes: Uint8Array };

const lengthOf = (length: number) =>
  varint.encodeTo(length, new Uint8Array(varint.encodingLength(length)));
const section = (...parts: Uint8Array[]) =>
  Buffer.concat([lengthOf(Buffer.concat(parts).length), ...parts]);
const carOf = (roots: Block[], blocks: Block[]): Buffer =>
  Buffer.concat([
    section(encode({ version: 1, roots: roots.map(({ cid }) => cid) })),
    ...blocks.map(({ cid, bytes }) => section(cid.bytes, bytes)),
  ]);

/** Wraps a CARv1, with padding before it and an index after it. */
function version2(car: Buffer): Buffer {
  const header = Buffer.alloc(40 + 9);
  header.writeBigUInt64LE(60n, 16);
  header.writeBigUInt64LE(BigInt(car.length), 24);
  header.writeBigUInt64LE(BigInt(60 + car.length), 32);
  return Buffer.concat([section(encode({ version: 2 })), header, car, Buffer.alloc(50, 1)]);
}

const leaf = await blockOf(0x55, Buffer.from('leaf'));
const other = await blockOf(0x55, Buffer.from('other'));
const inline = CID.createV1(0x71, identity.digest(encode([leaf.cid])));
const root = await blockOf(0x71, encode({ deep: [{ inline }] }));
const foreign = await blockOf(0x78, Buffer.from('a git object'));
const invalid = await blockOf(0x71, Buffer.from('no cbor'));
const whole = carOf([root, other], [root, other, leaf]);

const { engine } = await place.openHere('refusing');
const add = (car: Buffer, to = engine) =>
  to.addCar(Readable.from([car.subarray(0, 55), car.subarray(55)]), () => undefined);

test.each([
  ['1', whole],
  ['2', version2(whole)],
])(
  'all roots of a CARv%s are pinned, with the links inside identity CIDs',
  async (version, car) => {
    const { engine: own } = await place.openHere(`v${version}`);
    expect(await add(car, own)).toMatchObject([
      { cid: `${root.cid}`, blocks: 2 },
      { cid: `${other.cid}`, blocks: 1 },
    ]);
    await own.collectGarbage();
    expect(await own.verify(`${root.cid}`)).toMatchObject({ blocks: 2 });
    const read = (cid: CID) => own.block({ cid: `${cid}`, root: null }, { timeoutMs: 1000 });
    expect(Buffer.from(await read(leaf.cid)).toString()).toBe('leaf');
    own.unclaimAdded([`${root.cid}`]);
    await own.unpin(`${root.cid}`);
    await expect(read(leaf.cid)).rejects.toMatchObject({ code: 'not-found' });
  },
);

const placeholder = { cid: CID.parse('bafkqaaa'), bytes: new Uint8Array() };
const parent = await blockOf(0x71, encode([leaf.cid, other.cid]));
const parts = [carOf([], [leaf, other]), carOf([parent], [parent])];
const { engine: taking } = await place.open('taking');
const filesOf = (cars: Buffer[]) =>
  Readable.from(cars.map((car, i) => ({ path: `${i}.car`, content: Readable.from([car]) })));

test.each([
  ['no root', [carOf([], [leaf, parent, other])]],
  ['a placeholder as its root', [carOf([placeholder], [parent, leaf, other])]],
  ['padding', [Buffer.concat([carOf([parent], [parent, leaf, other]), Buffer.alloc(200_000)])]],
  ['parts, of which the last names the root', parts],
  ['parts that all name the root', [carOf([parent], [parent, leaf]), carOf([parent], [other])]],
  ['parts of version 2 in gzip', parts.map((part) => gzipSync(version2(part)))],
  ['parts in one stream', [Buffer.concat(parts)]],
])('an import with %s pins the root alone', async (_what, cars) => {
  const items = await taking.addCar({ files: filesOf(cars) }, () => undefined);
  expect(items).toMatchObject([{ cid: `${parent.cid}`, blocks: 3 }]);
});

test('given roots replace those of the header, and a bad part is named', async () => {
  const roots = [`${leaf.cid}`];
  const items = await taking.addCar({ files: filesOf([whole]), roots }, () => undefined);
  expect(items.map(({ cid }) => cid)).toEqual(roots);
  const files = filesOf([whole, whole.subarray(0, -1)]);
  await expect(taking.addCar({ files }, () => undefined)).rejects.toThrow('CAR 1.car is refused');
});

test.each([
  ['is empty', Buffer.alloc(0), 'cut off or is no CAR'],
  ['is cut inside a block', whole.subarray(0, -2), 'cut off'],
  ['is cut between blocks', carOf([other, root], [other, root]), 'cut off or partial'],
  ['holds a wrong block', carOf([root], [root, { ...leaf, bytes: other.bytes }]), 'does not match'],
  ['lacks its root', carOf([root], [leaf]), 'lacks its root'],
  ['has two possible roots', carOf([], [leaf, other]), `${leaf.cid}, ${other.cid}; add its other`],
  ['has nothing but a header', carOf([], []), 'no root and no blocks'],
  ['has data after its padding', Buffer.concat([whole, Buffer.of(0, 0, 1)]), 'follows its padding'],
  ['is gzip that is cut off', gzipSync(whole).subarray(0, -3), 'gzip data is damaged or cut off'],
  ['has an unknown codec', carOf([foreign], [foreign]), 'codec 0x78'],
  ['has an invalid block', carOf([invalid], [invalid]), 'not valid dag-cbor'],
  ['claims a huge block', Buffer.concat([whole, lengthOf(2 ** 31), leaf.cid.bytes]), 'claims'],
])('a CAR that %s leaves nothing behind', async (_what, car, why) => {
  await expect(add(car)).rejects.toMatchObject({
    code: 'bad-request',
    message: expect.stringContaining(why),
  });
  expect([await engine.pins(), (await engine.usage()).blocks]).toEqual([[], 0]);
});

test('a CAR may leave out the blocks of its base, which are found here or fetched', async () => {
  const holder = await place.openHere('holder');
  const empty = await place.openHere('empty');
  meet(holder, empty);
  await add(whole, holder.engine);
  const next = await blockOf(0x71, encode([root.cid, 'next']));
  for (const { engine: own } of [empty, holder]) {
    const car = Readable.from([carOf([next], [next])]);
    await own.addCar(car, () => undefined, [], `${root.cid}`);
    await own.collectGarbage();
    expect(await own.verify(`${next.cid}`)).toMatchObject({ blocks: 3 });
  }
});

test('plain JSON and CBOR blocks are stored and read as bytes, whatever they contain', async () => {
  const json = await blockOf(0x0200, Buffer.from(`{"/":"${other.cid}"} no JSON`));
  const cbor = await blockOf(0x51, encode([other.cid]));
  const both = await blockOf(0x71, encode({ json: json.cid, cbor: cbor.cid }));
  const { engine: own } = await place.openHere('plain');
  expect(await add(carOf([both], [both, json, cbor]), own)).toMatchObject([{ blocks: 3 }]);
  for (const [path, { bytes }] of Object.entries({ json, cbor })) {
    const read = own.cat(`${both.cid}`, path, { timeoutMs: 1000 });
    expect(Buffer.concat(await Readable.from(read).toArray())).toEqual(Buffer.from(bytes));
  }
});
