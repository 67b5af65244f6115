import { expect, test } from 'vitest';
import { detectMediaType } from '#base/system/media-type.ts';
import { extract } from '#search/extract/extract-text.ts';
import { pdfOf } from '../pdf.ts';

const cid = 'bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy';

async function read(name: string, content: Buffer | string) {
  const bytes = Buffer.from(content);
  const type = await detectMediaType(name, bytes.subarray(0, 8192));
  const { sections, links } = await extract(bytes, type);
  return { type, text: sections.join('').replace(/\s+/g, ' '), links };
}

test('HTML gives its title and visible text, with cells apart, and its links', async () => {
  const html = `<html><head><title>Tides</title><style>p{color:red}</style><script>secret()</script></head>
    <body><h1>Moon</h1><table><tr><td>one</td><td>two</td></tr></table>
    <ul><li><a href="b.html">next &amp; last</a></li></ul><img src="c.png" alt="a chart"></body></html>`;
  expect(await read('page', html)).toEqual({
    type: 'text/html',
    text: 'Tides Moon one two next & last a chart',
    links: ['b.html', 'c.png'],
  });
});

test.each([
  ['<noframes><p>one</p></noframes><script>a<b>c</script> two', 'one two'],
  ['<IFRAME src="a.html"><b>one</b><p>two', 'one two'],
  ['<script src="a.js"/><p>one <![CDATA[two > three]]></p>', 'one two > three'],
])('the HTML %s gives the text %j', async (body, wanted) => {
  const { text } = await read('page.html', `<html><body>${body}</body></html>`);
  expect(text.trim()).toBe(wanted);
});

test('Markdown loses its syntax, and gives inline links, references and mentioned CIDs', async () => {
  const markdown = `# Title\n\n**Bold** [a](a.md) and [b][ref], see ${cid}/x.txt.\n\n[ref]: ../b.md\n`;
  expect(await read('x.md', markdown)).toEqual({
    type: 'text/markdown',
    text: `Title Bold a and b, see ${cid}/x.txt.`,
    links: ['a.md', '../b.md', `${cid}/x.txt`],
  });
});

test('JSON gives its keys and decoded values, and so do JSON Lines', async () => {
  expect((await read('x.json', '{"city":"K\\u00f6ln","n":[1]}')).text).toBe('city: Köln n: 1');
  expect((await read('x.json', '{"a":1}\n{"b":2}')).text).toBe('a: 1 b: 2');
});

test('a PDF gives its text whatever its name, and a broken one says so', async () => {
  const pdf = pdfOf('Walrus tusks');
  expect(await read('scan.txt', pdf)).toMatchObject({
    type: 'application/pdf',
    text: 'Walrus tusks',
  });
  await expect(read('x.pdf', pdf.subarray(0, 60))).rejects.toThrow(/the PDF cannot be read/);
});

test('HTML may be nested to any depth', async () => {
  expect((await read('x.html', `${'<div><font>'.repeat(20_000)}x`)).text).toBe('x');
});

const words = 'Grüße aus Köln, à bientôt';
test.each([
  ['UTF-8 with a mark', Buffer.from(`\ufeff${words}`)],
  ['UTF-16LE', Buffer.from(`\ufeff${words}`, 'utf16le')],
  ['UTF-16BE', Buffer.from(`\ufeff${words}`, 'utf16le').swap16()],
  ['decomposed accents', Buffer.from(words.normalize('NFD'))],
])('%s is decoded', async (_, bytes) => {
  expect(await read('notes', bytes)).toMatchObject({ type: 'text/plain', text: words });
});

test('the encoding that a page declares is used', async () => {
  const page = Buffer.concat([
    Buffer.from('<meta charset="windows-1251"><p>'),
    Buffer.from([0xec, 0xe8, 0xf0]),
  ]);
  expect((await read('x.html', page)).text).toBe('мир');
});

test.each([
  ['main.ts', Buffer.from('export const a = 1;'), 'text/plain'],
  ['photo.txt', Buffer.from('ffd8ffe000104a46494600010100000100010000', 'hex'), 'image/jpeg'],
  ['blob', Buffer.from([0, 0, 0, 0, 1, 2, 3, 0]), 'application/octet-stream'],
  ['empty.md', Buffer.alloc(0), 'text/markdown'],
])('the media type of %s', async (name, head, type) => {
  expect(await detectMediaType(name, head)).toBe(type);
});

test.each([
  [
    'a.eml',
    'From: a@example.org\rSubject: Hi\r\rThe body',
    'Subject: Hi From: a@example.org The body',
  ],
  ['a.rtf', '{\\rtf1\\ansi Köln 東京}', 'Köln 東京'],
  ['a.rtf', '{\\rtf1 the grey{\\footnote {\\i a} note} heron}', 'the grey heron a note'],
  [
    'a.rtf',
    "{\\rtf1{\\fonttbl{\\f1\\fcharset204 Arial;}}\\f1 \\'ec\\'e8\\'f0 \\u26481?}",
    'мир 東',
  ],
  [
    'a.md',
    'A note[^1]\n\n[^1]: heron\n\n<div>\nList<Item>\n</div>',
    'A note[^1] [^1]: heron List<Item>',
  ],
])('%s loses no text: %j', async (name, content, text) => {
  expect((await read(name, content)).text).toBe(text);
});

test('text without a declared charset is read as UTF-8, and says if it is not', async () => {
  expect(await extract(Buffer.from('Preis: 5 £', 'latin1'), 'text/plain')).toMatchObject({
    sections: ['Preis: 5 \ufffd'],
    isPlain: false,
    unread: expect.stringContaining('not UTF-8'),
  });
});
