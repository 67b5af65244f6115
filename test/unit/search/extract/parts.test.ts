/** Files with other files in them, and what is said about a part that is not read. */
import { expect, test } from 'vitest';
import { detectMediaType } from '#base/system/media-type.ts';
import { extract } from '#search/extract/extract-text.ts';
import { pdfOf, pdfWith, pdfWithPages } from '../pdf.ts';
import { docx, relation, zipOf } from './zip.ts';

async function read(name: string, content: Buffer | string) {
  const bytes = Buffer.from(content);
  const { sections, unread } = await extract(
    bytes,
    await detectMediaType(name, bytes.subarray(0, 8192)),
  );
  return { text: sections.join(''), unread };
}

function mailWith(attachments: Record<string, Buffer>): Buffer {
  const parts = Object.entries(attachments).map(
    ([name, bytes]) =>
      `--b\nContent-Type: application/octet-stream; name="${name}"\n` +
      `Content-Transfer-Encoding: base64\n\n${bytes.toString('base64')}\n`,
  );
  const head = 'From: a@example.org\nSubject: Files\nContent-Type: multipart/mixed; boundary=b';
  return Buffer.from(`${head}\n\n--b\n\nSee these.\n${parts.join('')}--b--\n`);
}

const referring = (type: string, target: string, more = {}): Buffer =>
  docx('Outer', { 'word/_rels/document.xml.rels': relation(type, target), ...more });
const picture = Buffer.from('R0lGODlhAQABAAAAACH5BAEKAAEALAAAAAABAAEAAAICTAEAOw==', 'base64');
const drawn = '0 0 100 100 re f';
const written = 'BT /F1 12 Tf 72 720 Td (Words) Tj ET';
const nested = [1, 2, 3, 4].reduce((inner, at) => mailWith({ [`${at}.eml`]: inner }), mailWith({}));

test.each([
  ['a.eml', mailWith({ 'a.pdf': pdfOf('Walrus'), 'logo.gif': picture }), 'Walrus', null],
  [
    'a.eml',
    mailWith({ 'a.pdf': pdfOf('x').subarray(0, 60) }),
    'See',
    /^a.pdf: the PDF cannot be read/,
  ],
  [
    'a.eml',
    mailWith({ 'a.zip': zipOf({ a: 'b' }) }),
    'See',
    /^a.zip: no text .* application\/zip$/,
  ],
  ['a.eml', mailWith({ 'a.pdf': pdfWith(drawn) }), 'See', /^a.pdf: page 1: pictures and scanned/],
  ['a.eml', nested, 'See', /^4.eml: 3.eml: 2.eml: 1.eml: .* only 3 levels deep$/],
  ['a.pdf', pdfWithPages([written, '', written]), 'Words', null],
  [
    'a.pdf',
    pdfWithPages([written, ...Array(7).fill(drawn)]),
    'Words',
    /^pages 2, 3, 4, 5, 6 and 2 more: /,
  ],
  ['a.docx', referring('package', 'in.docx', { 'word/in.docx': docx('Inner') }), 'Inner', null],
  ['a.docx', referring('aFChunk', 'in.rtf', { 'word/in.rtf': '{\\rtf1 Inner}' }), 'Inner', null],
  [
    'a.docx',
    referring('footer', 'Footer1.xml', { 'word/footer1.xml': '<t>Foot</t>' }),
    'Foot',
    null,
  ],
  ['a.docx', referring('footer', 'gone.xml'), 'Outer', /^a part is missing: word\/gone.xml$/],
  [
    'a.docx',
    referring('oleObject', 'o.bin', { 'word/o.bin': new Uint8Array(99) }),
    'Outer',
    /^o.bin: /,
  ],
])('%s, case %#, gives its text and says what it lacks', async (name, bytes, word, why) => {
  const { text, unread } = await read(name, bytes);
  expect(text).toContain(word);
  expect(unread).toEqual(why === null ? null : expect.stringMatching(why));
});

test('only the first reasons are kept', async () => {
  const archives = Array.from({ length: 50 }, (_, at) => [`${at}.zip`, zipOf({ a: 'b' })]);
  const { unread } = await read('a.eml', mailWith(Object.fromEntries(archives)));
  expect(unread).toMatch(/^0.zip: [^;]*; 1.zip: [^;]*; 2.zip: [^;]*; and more$/);
});

test('the plain part of a mail adds only what its HTML lacks', async () => {
  const head = 'Subject: S\nContent-Type: multipart/alternative; boundary=b';
  const html = 'Content-Type: text/html\n\n<p>Dear <b>Ann</b></p>';
  const { text } = await read(
    'a.eml',
    `${head}\n\n--b\n\nDear *Ann*\nCode 77\n--b\n${html}\n--b--`,
  );
  expect(text).toBe('Subject: S\n\nDear Ann\nCode 77');
});

test('a line of a body that begins with From does not start a mail', async () => {
  const body = 'From here on\nNote: the walrus';
  const { text } = await read('a.mbox', `From \nSubject: S\nTo: a@example.org\n\n${body}\n`);
  expect(text).toContain(body);
});

test('a contact is read across folds within a character, in quoted-printable, and without its photo', async () => {
  const lines = [
    'BEGIN:VCARD',
    'FN:J\xc3\r\n \xbcrgen',
    'ADR;CHARSET=UTF-8;ENCODING=QUOTED-PRINTABLE:K=C3=\r\n=B6ln',
    'PHOTO;ENCODING=b:AAAA\r\n BBBB',
    'NOTE:one\\, two\\nthree',
  ];
  const { text } = await read('', Buffer.from(lines.join('\r\n'), 'latin1'));
  expect(text).toMatch(/^BEGIN:VCARD\nFN:Jürgen\nADR.*:Köln\nNOTE:one, two\nthree$/);
});

test.each([
  ['single letters', '(a b c d e f) Tj', 'a b c d e f'],
  ['letters a space apart', '[(a) -280 (b) -280 (c) -280 (d) -280 (e)] TJ', 'a b c d e'],
  ['short words', '[(it) -280 (is) -280 (on) -280 (us)] TJ', 'it is on us'],
  ['wide letters', '[(N) -400 (E) -400 (W) -900 (Y) -400 (O) -400 (R) -400 (K)] TJ', 'NEW YORK'],
])('a line of %s in a PDF keeps its words', async (_, operator, wanted) => {
  const { text } = await read('a.pdf', pdfWith(`BT /F1 12 Tf 72 720 Td ${operator} ET`));
  expect(text).toBe(wanted);
});

test('the number of a printed page does not split a word, and a link does', async () => {
  const html = 'du<span role="doc-pagebreak">12</span>gong sea<a href="x">cow</a>';
  expect((await read('a.html', html)).text).toBe('dugong sea cow');
});

test.each([
  ['LF', '\n'],
  ['CR LF', '\r\n'],
  ['CR', '\r'],
  ['a space and CR LF', ' \r\n'],
  ['two spaces and LF', '  \n'],
])('the folds of a calendar whose lines end with %s are removed', async (_, end) => {
  const lines = ['BEGIN:VCALENDAR', 'SUMMARY:The wal', ' rus and ', ' the heron', 'END:VCALENDAR'];
  for (const encoding of ['utf8', 'utf16le'] as const) {
    const { text } = await read('a.ics', Buffer.from(`\ufeff${lines.join(end)}${end}`, encoding));
    expect(text).toContain('\nSUMMARY:The walrus and the heron\n');
  }
});

test.each(['', 'Content-Type: text/plain; charset=iso-8859-1\r'])(
  'a mail in Latin-1 whose lines end with CR is read, with the header %j',
  async (header) => {
    const body = 'Viele Grüße aus Köln, und schöne Feiertage für die Möwen';
    const mail = `From: a@example.org\rTo: b@example.org\rSubject: Walrus\r${header}\r${body}\r`;
    const { text } = await read('mail', Buffer.from(mail, 'latin1'));
    expect(text).toBe(`Subject: Walrus\nFrom: a@example.org\nTo: b@example.org\n\n${body}`);
  },
);

test.each([
  ['rotated', '0 1 -1 0 90 300', ['wal', 'rus']],
  ['slanted', '1 0 0.3 1 90 700', ['walrus']],
])('%s text in a PDF after upright text', async (_, matrix, words) => {
  const stream = `BT /F1 12 Tf 72 700 Td (wal) Tj ET BT /F1 12 Tf ${matrix} Tm (rus) Tj ET`;
  expect((await read('a.pdf', pdfWith(stream))).text.split(/\s+/)).toEqual(words);
});
