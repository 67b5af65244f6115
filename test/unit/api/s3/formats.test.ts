/** The parts of the S3 API that need no socket. The signatures are the examples of AWS's manual. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { base64Of, checksumOfParts, createHasher } from '#api/s3/checksums.ts';
import { decodeChunks } from '#api/s3/chunked-body.ts';
import { digesting } from '#api/s3/payload.ts';
import { type Credential, signatureCheckOf } from '#api/s3/signature.ts';
import { readXml, textOf } from '#api/s3/xml-reader.ts';
import { xmlDocument } from '#api/s3/xml-writer.ts';
import type { ChecksumAlgorithm } from '#base/wire/files/object-info.ts';

const credential = { scope: '20130524/us-east-1/s3/aws4_request', time: '20130524T000000Z' };
const signing = {
  seed: '4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9',
  isSigned: signatureCheckOf(credential as Credential, 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'),
};
const chunked = [
  '10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648',
  'a'.repeat(65_536),
  '400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497',
  'a'.repeat(1024),
  '0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9',
  '\r\n',
].join('\r\n');

function decode(body: string, pieceBytes = 1000): Promise<Buffer> {
  const pieces = body.match(new RegExp(`.{1,${pieceBytes}}`, 'gs')) ?? [];
  return buffer(
    decodeChunks(Readable.from(pieces.map((one) => Buffer.from(one))), signing, new Map()),
  );
}

test.each([37, 1000, 100_000])(
  'signed chunks are decoded from pieces of %d bytes',
  async (bytes) => {
    expect(`${await decode(chunked, bytes)}`).toBe('a'.repeat(66_560));
  },
);

test.each([
  ['a changed byte', chunked.replace('aaaa', 'aaab'), 'SignatureDoesNotMatch'],
  ['a missing chunk', chunked.replace(/\n400;.*?a{1024}\r/s, ''), 'SignatureDoesNotMatch'],
  ['no last chunk', chunked.slice(0, chunked.indexOf('\n0;') + 1), 'IncompleteBody'],
  ['an end inside a chunk', chunked.slice(0, 500), 'IncompleteBody'],
  ['an endless line', '1'.repeat(5000), 'IncompleteBody'],
  ['an unsigned trailer', `${chunked}x-amz-checksum-crc32:AAAAAA==\r\n`, 'SignatureDoesNotMatch'],
])('chunks with %s are refused', async (_, body, s3Code) => {
  await expect(decode(body)).rejects.toMatchObject({ s3Code });
});

function sumOf(algorithm: ChecksumAlgorithm, bytes: Uint8Array): Promise<string> {
  const hasher = createHasher(algorithm);
  hasher.update(bytes);
  return base64Of(hasher);
}

test.each([
  ['crc32', 'cbf43926'],
  ['crc32c', 'e3069283'],
  ['crc64nvme', 'ae8b14860a799888'],
] as const)(
  '%s has its check value, and that of parts follows from theirs',
  async (algorithm, check) => {
    expect(await sumOf(algorithm, Buffer.from('123456789'))).toBe(
      Buffer.from(check, 'hex').toString('base64'),
    );
    const parts = [Buffer.alloc(70_001, 'ab'), Buffer.alloc(0), Buffer.from('end')];
    const summed = await Promise.all(
      parts.map(async (part) => ({ bytes: part.length, value: await sumOf(algorithm, part) })),
    );
    const { value } = await checksumOfParts({ algorithm, isComposite: false }, summed);
    expect(value).toBe(await sumOf(algorithm, Buffer.concat(parts)));
  },
);

async function keyIn(xml: string | Buffer): Promise<string | undefined> {
  const open = () => digesting(Readable.from([Buffer.from(xml)]), undefined);
  return textOf((await readXml({ bytes: null, open }, 'A', 2 ** 22)) ?? expect.unreachable(), 'K');
}

test.each([
  ['<A><K>007</K></A>', '007'],
  ['<?xml version="1.0"?>\n<s3:A xmlns:s3="x"><E/><s3:K> a </s3:K></s3:A>\n', ' a '],
  ['<A><K>&lt;&amp;amp;&#x85;&#10;&#x1F600;</K></A>', '<&amp;\x85\n\u{1f600}'],
  ['<A><K>a<![CDATA[<&lt;>]]>b<!-- c -->d</K></A>', 'a<&lt;>bd'],
  ['\ufeff\n<?xml version="1.0"?>\r\n<A\r\n b=">\r">\r\n<K>Icon\r</K\r>\r\n</A>\r\n', 'Icon\r'],
  ['<A><K>a\x01b&#1;\r\n&#xD;&#xffff;\uffff</K></A>', 'a\x01b\x01\r\n\r\uffff\uffff'],
  ['<A><K><![CDATA[>&#1;]]>\r<!-- >\r -->\r<?p >\r?>\r</K></A>', '>&#1;\r\r\r'],
  ['<?xml version="1.1"?><A><K>\x7f\x85\u2028</K></A>', '\x7f\x85\u2028'],
])('%s has the key %j', async (xml, key) => {
  expect(await keyIn(xml)).toBe(key);
});

test.each([
  '<!DOCTYPE A [<!ENTITY e "x">]><A><K>&e;</K></A>',
  '<A><K>&e;</K></A>',
  '<A><K>a & b</K></A>',
  '<A><K>a < b</K></A>',
  '<A><K>&#xD800;</K></A>',
  '<A><K>cut sh',
  '<A><K>a</A>',
  '<A><K>a</X>b</K></A>',
  '<A><K>a</K><K>b</K></A>',
  '<A><K>a<B/></K></A>',
  '<A><!-- c --><K>a</X>b</K></A>',
  '<!DOCTYPE A><A/>',
  '<A b=c><K>a</K></A>',
  '<A b="c" b="d"><K>a</K></A>',
  '<A><K>&am\rp;</K></A>',
  '<A><K>&constructor;</K></A>',
  '<A><K\x01>a</K></A>',
  '<A><K>a</K></A',
  '<A/><A/>',
  '<B/>',
  'text',
  `<A>${'<B>'.repeat(9)}${'</B>'.repeat(9)}</A>`,
  Buffer.from('<A><K>\xff</K></A>', 'latin1'),
])('%s is refused', async (xml) => {
  await expect(keyIn(xml)).rejects.toMatchObject({ s3Code: 'MalformedXML' });
});

test.each([
  ['control characters', '\r'.repeat(100_001)],
  ['elements', '<B/>'.repeat(100_000)],
  ['attributes', `<B${' c=""'.repeat(100_001)}/>`],
])('too many %s are refused', async (what, content) => {
  await expect(keyIn(`<A>${content}</A>`)).rejects.toThrow(`more than 100000 ${what}`);
});

test('a text that spans several slices is read whole', async () => {
  const key = `${'a\u{1f600}'.repeat(5000)}&\r`.repeat(5);
  expect(await keyIn(xmlDocument('A', { K: key }))).toBe(key);
});

test('any key survives being written and read', async () => {
  const key = '</K><K>&"\'\r\n\t\x01 \u{1f600}';
  expect(await keyIn(xmlDocument('A', { K: key }))).toBe(key);
});
