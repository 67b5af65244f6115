/** The lines that `pin import` reads. */
import { Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { pinItems } from '#cli/pin-import.ts';
import { readPinLine } from '#cli/pin-lists/entry.ts';
import { holdOf, wrapperOf } from '#daemons/kubo/agent-pins.ts';
import { commandLine } from './command-line.ts';

const cid = 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPbdG';
const nowMs = Date.parse('2026-01-01T00:00:00Z');
const exported = (fields: object): string =>
  JSON.stringify({
    replication_factor_min: -1,
    replication_factor_max: -1,
    name: '',
    mode: 'recursive',
    expire_at: '0001-01-01T00:00:00Z',
    metadata: null,
    cid,
    type: 'pin',
    ...fields,
  });
const ctl = (type: string, rest = 'Metadata: no | Exp: ∞'): string =>
  `${cid} | a | b | ${type} | Repl. Factor: 2--3 | Allocations: [x y] | Recursive | ${rest}`;
const full = {
  name: 'site',
  replication_factor_min: 1,
  replication_factor_max: 4,
  metadata: { team: 'a' },
  expire_at: '2030-01-01T01:00:00.123456789+01:00',
};

test.each([
  [`  ${cid}\t`, { cid }],
  [`${cid} # a remark`, { cid }],
  [`${cid} recursive my  holiday`, { cid, name: 'my  holiday' }],
  [`{"Cid":"${cid}","Name":"","Type":"recursive"}`, { cid }],
  [`${cid} indirect`, 'skipped'],
  [`${cid} recursive bellwether:c1`, 'skipped'],
  [`{"Cid":"${cid}","Name":"bellwether:c1","Type":"recursive"}`, 'skipped'],
  [exported({ name: 'bellwether:c1' }), 'skipped'],
  [`${wrapperOf(CID.parse(cid).toV1())} recursive`, 'skipped'],
  [`${holdOf('bellwether:c1', CID.parse(cid).toV1())}`, 'skipped'],
  [`${cid} recursive my bellwether:notes`, { cid, name: 'my bellwether:notes' }],
  ['bafyqabfbmfqqc recursive', { cid: 'bafyqabfbmfqqc' }],
  ['# pins', 'blank'],
  [exported({}), { cid, max: 100 }],
  [exported({ cid: { '/': cid }, replication_factor_max: 0 }), { cid }],
  [
    exported(full),
    { cid, name: 'site', min: 1, max: 4, labels: { team: 'a' }, expiresAt: full.expire_at },
  ],
  [exported({ expire_at: '2025-01-01T00:00:00Z' }), 'skipped'],
  [exported({ type: 'shard-pin' }), 'skipped'],
  [exported({ type: 16 }), 'skipped'],
  [exported({ type: 'meta-pin', mode: 'direct' }), { cid, max: 100 }],
  [`"${cid}"`, { cid }],
  [`${cid}\tpinned\tmy site`, { cid, name: 'my site' }],
  [ctl('PIN'), { cid, name: 'a | b', min: 2, max: 3 }],
  [ctl('SHARD-PIN'), 'skipped'],
  [`{"ipfs_pin_hash":"${cid}","date_unpinned":"2020-01-01"}`, 'skipped'],
])('%s is read', (line, wanted) => {
  expect(readPinLine(line, nowMs)).toEqual(wanted);
});

test.each([
  [cid.slice(0, -3), 'It takes a CID'],
  [`${cid} ${cid}`, 'after the CID comes'],
  [`{"Keys":{"${cid}":{"Type":"recursive"}}}`, 'a whole list'],
  [`${cid},site`, 'first line such as cid,name'],
  [ctl('PIN', 'Metadata: yes | Exp: ∞'), 'metadata; use ipfs-cluster-ctl --enc=json'],
  [ctl('PIN', 'Metadata: no | Exp: 2030-01-01 10:00:00'), 'exact expiry'],
  ['{"id":1}', 'no field cid, only id'],
  [`${cid} direct`, 'direct pin'],
  [exported({ mode: 'direct' }), 'direct pin'],
  [exported({}).slice(0, -5), 'not valid JSON'],
  [`"@{id=1; cid=${cid}}"`, 'use ConvertTo-Json -Depth'],
  [`{"root":"@{/=${cid}}"}`, 'use ConvertTo-Json -Depth'],
  ['{"requestid":"1","pin":"@{cid=x}"}', 'use ConvertTo-Json -Depth'],
])('%s is refused', (line, why) => {
  expect(() => readPinLine(line, nowMs)).toThrow(why);
});

const name = 'Zoë, "2"';
const isNoColumnNote = ({ note }: { note?: string }) => note !== 'these columns are not read: #';
const itemsOf = (bytes: Buffer) =>
  Readable.from(pinItems(Readable.from([...bytes].map((byte) => Buffer.of(byte))))).toArray();
const pinsOf = async (bytes: Buffer) =>
  (await itemsOf(bytes)).map((item) => item.pin ?? item).filter((pin) => pin !== 'blank');

test.each([
  ['kubo', JSON.stringify({ Keys: { [cid]: { Type: 'recursive', Name: name } } })],
  ['an array', JSON.stringify([{ cid, name }], null, 2)],
  ['ipfs-cluster-ctl', JSON.stringify({ cid, name, allocations: ['x'], origins: [] }, null, 4)],
  ['Pinata', JSON.stringify({ count: 1, rows: [{ ipfs_pin_hash: cid, metadata: { name } }] })],
  ["Pinata's files", JSON.stringify({ data: { files: [{ cid, name }] } })],
  ['a pinning service', JSON.stringify({ results: [{ requestid: '1', pin: { cid, name } }] })],
  ["Pinata's SDK", JSON.stringify({ files: [{ id: '1', cid, name }], next_page_token: null })],
  ['Lighthouse', JSON.stringify({ fileList: [{ fileName: name, cid }], totalFiles: 1 })],
  ['NFT.Storage', JSON.stringify({ ok: true, value: [{ cid, pin: { name }, files: [] }] })],
  ['PowerShell 5.1', JSON.stringify({ value: [{ cid, name }], Count: 1 }, null, 4)],
  ['an unknown service', JSON.stringify({ tags: [{ a: 1 }], a: { uploads: [{ cid, name }] } })],
  ['a numbered table', `# pins\n#,Name,CID\n1,"Zoë, ""2""",${cid}\n`],
  ['a commented file', `# pins\n[\n \n${JSON.stringify({ cid, name })}]`],
  ['a chat', `\`\`\`json\n${JSON.stringify([{ cid, name }])}\n\`\`\`\n`],
  ['a table in a chat', `\`\`\`\ncid,name\n${cid},"Zoë, ""2"""\n\`\`\``],
  ['a table', `cid,name\n${cid},"Zoë, ""2"""\n`],
  ['a spreadsheet', `Our pins;\n;\n"Name"; CID\n"Zoë, ""2""";${cid}\n;\n`],
])('the list of %s gives the same pin however it was saved', async (_format, text) => {
  const windows = `\ufeff${text.replaceAll('\n', '\r\n')}`;
  const forms = [text, windows].map((each) => Buffer.from(each));
  for (const bytes of [...forms, Buffer.from(windows, 'utf16le'), gzipSync(text)])
    expect((await pinsOf(bytes)).filter(isNoColumnNote)).toEqual([{ cid, name }]);
  await expect(pinsOf(Buffer.from(text, 'latin1'))).rejects.toThrow('is not UTF-8; save it');
});

test.each([
  [`["${cid}", 5]`, { error: 'item 2: it is neither a CID nor an object with one' }],
  [`[\n"${cid}",\n`, { error: expect.stringContaining('not complete') }],
  [`[\n"${cid}"\n;`, { line: 3, error: expect.stringContaining('not valid JSON') }],
  [
    `{"data":{"files":["${cid}"],"next_page_token":"a"}}`,
    { note: expect.stringContaining('next') },
  ],
  [
    `{"results":[{"root":{"/":"${cid}"}}],"cursor":"abc"}`,
    { note: expect.stringContaining('next') },
  ],
  [`{"data":{"fileList":["${cid}"],"totalFiles":3}}`, { note: expect.stringContaining('1 of 3') }],
  [`{"items":[{"cid":"${cid}"},{"id":2}]}`, { error: 'item 2: it has no field cid, only id' }],
  [`{"count":9,"rows":["${cid}"]}`, { note: expect.stringContaining('1 of 9 pins') }],
  [`cid,name\n${cid}\n${cid},a,b`, { line: 3, error: expect.stringContaining('more cells') }],
])('%j keeps its first pin, and says what is wrong', async (text, fault) => {
  expect(await pinsOf(Buffer.from(text))).toMatchObject([{ cid }, fault]);
});

test('a document on one line may be larger than any line', async () => {
  const text = JSON.stringify(Array(3000).fill({ cid, name: 'n'.repeat(400) }));
  const items = await Readable.from(pinItems(Readable.from([Buffer.from(text)]))).toArray();
  expect(items.filter(({ pin }) => pin?.cid === cid)).toHaveLength(3000);
});

test.each(['', '\n# nothing\n'])('the input %j is an error', async (text) => {
  const { run, write } = await commandLine();
  const result = await run(['pin', 'import', write('pins', text)]);
  expect(result).toMatchObject({ code: 2, err: expect.stringContaining('has no pins') });
});

test('a line may give a name, which the agent resolves', () => {
  expect(readPinLine('@site/docs recursive manual', 0)).toEqual({
    cid: '@site/docs',
    name: 'manual',
  });
  expect(() => readPinLine('@Site', 0)).toThrow('lower-case');
});

const checksum = '9f86d081'.repeat(8);

test.each([
  ['a checksum beside the CID', `hash,name,cid\n${checksum},x,${cid}`],
  ['a long title', `File Name,Content Identifier (CID),Date\nx,${cid},2024-01-01`],
  ['fields in capitals', JSON.stringify([{ CID: cid, Name: 'x' }])],
  ['a root', JSON.stringify({ root: { '/': cid }, name: 'x', shards: [] })],
  ['an empty field pins', JSON.stringify({ cid, name: 'x', pins: [] })],
  ['states in a field pins', JSON.stringify({ cid, name: 'x', pins: [{ status: 'Pinned' }] })],
  ['states before the CID', JSON.stringify({ pins: [{ status: 'Pinned' }], cid, name: 'x' })],
  [
    'shards before the root',
    JSON.stringify({ shards: [{ '/': 'bafkqaaa' }], root: cid, name: 'x' }),
  ],
  ['files before the CID', JSON.stringify({ files: [{ cid: 'bafkqaaa' }], cid, name: 'x' })],
  ['an unpinned row', `cid,name,date_unpinned\n${cid},x,null\nbafkqaaa,y,2024-01-01`],
  ['files with CIDs of their own', JSON.stringify({ cid, name: 'x', rows: [{ cid: 'bafkqaaa' }] })],
])('a list with %s gives its pin', async (_, text) => {
  const items = await pinsOf(Buffer.from(text));
  expect(items.filter((item) => !item.note && item !== 'skipped')).toEqual([{ cid, name: 'x' }]);
});

test('a CID may have a path, which the agent resolves', async () => {
  const url = `ipfs://${cid}/1.json`;
  expect(await pinsOf(Buffer.from(`cid\n${url}`))).toEqual([{ cid: url }]);
});

test('a table without a known title is named as such', async () => {
  expect(await pinsOf(Buffer.from(`File,Address\nx,${cid}`))).toEqual([
    { line: 1, error: expect.stringMatching(/only the titles File, Address; name the column/) },
  ]);
});

test('the bad items at the start of a list are reported in their order', async () => {
  const errors = [1, 2].map((item) => ({ error: expect.stringContaining(`item ${item}: `) }));
  expect(await pinsOf(Buffer.from(`{"pins":[1,2,"${cid}"]}`))).toMatchObject([...errors, { cid }]);
  expect(await pinsOf(Buffer.from('{"pins":[1,2]}'))).toMatchObject(errors);
});

test('each list of a document is read, and the unusual one is named', async () => {
  const text = JSON.stringify({ pins: [cid], failed: [{ cid: 'bafkqaaa' }] });
  const note = expect.stringMatching(/several lists.* failed$/);
  expect(await pinsOf(Buffer.from(text))).toMatchObject([{ cid }, { cid: 'bafkqaaa' }, { note }]);
});

test('a list in an unknown field may be of any size', async () => {
  const text = JSON.stringify({ uploads: Array(3000).fill({ cid, name: 'n'.repeat(400) }) });
  const items = await Readable.from(pinItems(Readable.from([Buffer.from(text)]))).toArray();
  expect(items.map(({ pin }) => pin?.cid)).toEqual(Array(3000).fill(cid));
});

const depth = expect.stringContaining('ConvertTo-Json -Depth');

test.each([
  [{ cid, keyvalues: '@{env=prod}' }, { leftOut: [depth] }],
  [{ ipfs_pin_hash: cid, metadata: '@{name=a; keyvalues=}' }, { leftOut: [depth] }],
  [
    { ipfs_pin_hash: cid, metadata: { name: 'a', keyvalues: '@{env=prod}' } },
    { name: 'a', leftOut: [depth] },
  ],
  [{ cid, labels: ['a', 'b'] }, { leftOut: ['its labels (no object of keys)'] }],
  [{ cid, keyvalues: '{"env":"prod","n":2,"old":null}' }, { labels: { env: 'prod', n: '2' } }],
  [
    { cid, metadata: { long: 'x'.repeat(256), team: 'a' } },
    { labels: { team: 'a' }, leftOut: ['the label "long" (longer than 255 characters)'] },
  ],
  [{ cid, name: 'x'.repeat(513) }, { leftOut: ['its name (longer than 512 characters)'] }],
  [{ cid, name: 2024 }, { name: '2024' }],
])('the details of a pin are read, or named as left out: %#', (value, details) => {
  expect(readPinLine(JSON.stringify(value), nowMs)).toEqual({ cid, ...details });
});

test.each([
  ['xlsx', `PK\x03\x04${'\0'.repeat(26)}[Content_Types].xml`],
  ['ods', `PK\x03\x04${'\0'.repeat(26)}mimetypeapplication/vnd.oasis.opendocument.spreadsheet`],
  ['xls', '\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1'],
])('a workbook in the format %s is to be saved as CSV', async (_, start) => {
  await expect(pinsOf(Buffer.from(start, 'latin1'))).rejects.toThrow('save its sheet as CSV');
});

test('rows that a stray quote swallows are reported', async () => {
  const text = `cid,name\n${cid},"Heroes\n${cid},plain\n${cid},single 7"\n${cid},last\n`;
  expect(await pinsOf(Buffer.from(text))).toMatchObject([
    { error: expect.stringContaining('spans 2 lines') },
    { cid, name: 'last' },
  ]);
});
