/** Documents that cannot be read, and files without text, through the real extraction process. */
import { afterAll, expect, test } from 'vitest';
import { createExtractor } from '#search/extract/extractor.ts';
import { pdfOf } from '../pdf.ts';
import { docx, relation, zipOf } from './zip.ts';

const extractor = createExtractor(32 * 1024 * 1024);
afterAll(extractor.stop);

const read = (name: string, bytes: Uint8Array) =>
  extractor.extract({
    name,
    bytes: bytes.length,
    read: async function* () {
      yield bytes;
    },
  });

/** Changes the unpacked size that the directory states for the first part. */
function claiming(zip: Buffer, bytes: number): Buffer {
  zip.writeUInt32LE(bytes, zip.indexOf('PK\x01\x02') + 24);
  return zip;
}

const hugeSheet = zipOf({
  '_rels/.rels': relation('officeDocument', 'xl/workbook.xml'),
  'xl/workbook.xml': '<sheet name="S" r:id="worksheet"/>',
  'xl/_rels/workbook.xml.rels': relation('worksheet', 's.xml') + relation('sharedStrings', 't.xml'),
  'xl/t.xml': `<si><t>${'word '.repeat(2000)}</t></si>`,
  'xl/s.xml': '<row><c t="s"><v>0</v></c></row>'.repeat(2000),
});
const compound = Buffer.concat([
  Buffer.from('d0cf11e0a1b11ae1', 'hex'),
  Buffer.from('EncryptedPackage', 'utf16le'),
]);

test.each([
  ['bomb.docx', claiming(docx('a'.repeat(9999)), 2 ** 31), /unpacks to over 268435456 bytes/],
  ['understated.docx', claiming(docx('a'.repeat(9999)), 100), /too many bytes/],
  ['cut.docx', docx('text').subarray(0, 90), /the document cannot be read/],
  ['other.docx', zipOf({ 'a.txt': 'text' }), /ZIP file without a document/],
  [
    'no-strings.xlsx',
    zipOf({
      '_rels/.rels': relation('officeDocument', 'xl/workbook.xml'),
      'xl/workbook.xml': '<sheet name="S" r:id="worksheet"/>',
      'xl/_rels/workbook.xml.rels': relation('worksheet', 's.xml'),
      'xl/s.xml': '<row><c t="s"><v>0</v></c></row>',
    }),
    /its shared strings are missing/,
  ],
  ['locked.xlsx', compound, /it is encrypted/],
  ['locked.odt', zipOf({ 'META-INF/manifest.xml': '<m:encryption-data/>' }), /it is encrypted/],
  [
    'locked.epub',
    zipOf({ 'a.xhtml': 'x', 'META-INF/encryption.xml': '<CipherReference URI="a.xhtml"/>' }),
    /it is encrypted/,
  ],
  ['huge.xlsx', hugeSheet, /the text has over 16777216 characters/],
  ['deep.rtf', Buffer.from(`{\\rtf1${'{'.repeat(20_000)}`), /open groups/],
])('%s fails alone, with the cause', async (name, bytes, why) => {
  expect(await read(name, bytes)).toMatchObject({
    error: expect.stringMatching(why),
    sections: [],
  });
  expect(await read('', docx('fine'))).toMatchObject({ error: null, sections: ['fine'] });
});

test('an encrypted document is recognized wherever its bytes lie in a message', async () => {
  // The extraction process gets them at an offset that depends on their length.
  for (const bytes of [0, 1000, 20_000]) {
    const { error } = await read('locked.docx', Buffer.concat([compound, Buffer.alloc(bytes)]));
    expect(error).toMatch(/it is encrypted/);
  }
});

test.each([
  ['empty.docx', Buffer.alloc(0), 'the file is empty'],
  ['blank.docx', docx(' '), 'the file holds no text'],
  ['scan.pdf', pdfOf(''), 'scanned pages are not read'],
  ['files.zip', zipOf({ 'a.txt': 'text' }), 'no text is read from the type application/zip'],
])('%s gives no text, and says why', async (name, bytes, why) => {
  expect(await read(name, bytes)).toMatchObject({
    error: null,
    whyNoText: expect.stringContaining(why),
  });
});
