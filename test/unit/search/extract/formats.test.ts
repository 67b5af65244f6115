/** One text and one table as LibreOffice, pandoc and Python's mailbox module saved them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { detectMediaType } from '#base/system/media-type.ts';
import { extract } from '#search/extract/extract-text.ts';

const folder = join(import.meta.dirname, '../../../fixtures/search/made-by-tools');
const report = [
  'Quarterly report',
  'flamingo budget',
  'Köln, Москва and 東京',
  'otter 12',
  'heron',
];
const table = ['toucan 2024-11-03 12.5', 'Москва 2020-01-02 0.1 7'];

test.each([
  ...['docx', 'odt', 'odp', 'rtf'].map((type) => [`libreoffice.${type}`, report] as const),
  ...['xlsx', 'ods'].map((type) => [`libreoffice.${type}`, table] as const),
  ...['pptx', 'epub'].map((type) => [`pandoc.${type}`, report] as const),
  ['libreoffice-comment.odt', ['splitrun tabbed', 'commentword']] as const,
  ['py.mbox', ['Prüfbericht', 'Grüße vom albatross', ...report]] as const,
])('%s gives its text, with and without its name', async (file, passages) => {
  const bytes = readFileSync(join(folder, file));
  for (const name of [file, '']) {
    const { sections } = await extract(bytes, await detectMediaType(name, bytes.subarray(0, 8192)));
    const text = sections.join('').replace(/\s+/g, ' ');
    for (const passage of passages) expect(text).toContain(passage);
  }
});

test.each([
  ['no-break spaces', (line: string) => line.replaceAll(' ', '\xa0')],
  ['terminal colours', (line: string) => `\x1b[32m${line}\x1b[0m`],
])('a mailbox with %s in its separators gives the same text', async (_, change) => {
  const textOf = async (text: string) => {
    const bytes = Buffer.from(text);
    return (await extract(bytes, await detectMediaType('', bytes.subarray(0, 8192)))).sections;
  };
  const original = readFileSync(join(folder, 'py.mbox'), 'utf8');
  expect(await textOf(original.replace(/^From .*/gm, change))).toEqual(await textOf(original));
});

test.each([
  ['bare.mbox', ['osprey', 'kestrel', 'harrier']],
  ['twice.mbox', ['osprey', 'kestrel', 'harrier']],
  ['Inbox', ['osprey', 'kestrel', 'harrier']],
  ['1001.emlx', ['osprey']],
])('%s gives each mail and nothing else, with any line end', async (name, words) => {
  const original = readFileSync(join(folder, '../mbox-separators', name), 'utf8');
  for (const end of ['\n', '\r\n', '\r']) {
    const bytes = Buffer.from(original.replace(/\r?\n/g, end));
    const { sections } = await extract(bytes, await detectMediaType(name, bytes));
    const bodies = sections.join('').match(/^(?!\w+: ).+/gm);
    expect(bodies).toEqual(words.map((word) => `The ${word} invoice.`));
  }
});
