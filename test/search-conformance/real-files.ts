/** Files as people have them, from their bytes to the hits of a query. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { detectMediaType } from '#base/system/media-type.ts';
import type { FileQuery } from '#search/api.ts';
import { extract } from '#search/extract/extract-text.ts';
import { idOf, putRow } from '#search/plan/rows.ts';
import { bytesOfVector } from '#search/plan/vectors.ts';
import { cidOf, pin } from '../unit/cluster/catalog/log-writer.ts';
import type { SetUp } from './fixture.ts';

const fixtures = join(import.meta.dirname, '../fixtures/search');
const cid = cidOf(1);

async function indexOf(setUp: SetUp, files: Record<string, Buffer | string>) {
  const search = setUp();
  await search.write({ ...pin(cid), name: 'shelf' });
  for (const [number, [path, content]] of Object.entries(files).entries()) {
    const bytes = Buffer.from(content);
    const { mediaType, sections } = await extract(
      bytes,
      await detectMediaType(path, bytes.subarray(0, 8192)),
    );
    await search.write(
      putRow('file', idOf(cid, number), { path, mediaType, bytes: bytes.length }),
      ...sections.map((body, at) =>
        putRow('text', idOf(cid, number, at), { path, mediaType, body }),
      ),
    );
  }
  const found = async (words: string, more: Partial<FileQuery> = {}): Promise<string[]> =>
    (await search.files(words, more)).hits.map(({ path }) => path);
  return { ...search, found };
}

/** For each folder, the queries that must find each file and no other. */
const cases: Record<string, Record<string, string>> = {
  'accents-not-ignored': {
    'pl.txt': 'lodz',
    'da.txt': 'tromso hauptstrasse coeur nang',
    'tr.txt': 'diyarbakir istanbul',
    'el.txt': 'ΑΘΗΝΑ',
    'ru.txt': 'елка',
    'ar.txt': 'المدرسة',
    'he.txt': 'שלום',
    'hi-1.txt': 'किताब',
  },
  'cjk-words': {
    'ko.txt': '서울 백업 서울은',
    'zh.txt': '数据中心维护 itgc',
    'ja.txt': '東京サーバー ユーザー',
    'km.txt': 'ទិន្នន័យ ຂໍ້ມູນ',
  },
  'docx-embedded-html': { 'chunk-html.docx': 'wombat', 'chunk-mht.docx': 'gecko' },
  'escaped-text': {
    'a.eml': 'albatross Prüfbericht',
    'b.eml': 'Gebührenordnung',
    'c.jsonl': 'marmoset Kühlschrank',
    'd.xml': 'Zürichsee',
    'e.json': '1460323737035677698 40412',
  },
  'glued-words': {
    'a.txt': 'Zorbatron Quillon',
    'b.html': 'aardwolf 漢字',
    'c.html': 'badger',
    'd.txt': 'cupcake',
    'e.log': 'quokka',
    'f.py': 'wombat getwombatbyid getWombat numbat',
  },
  'hyphenated-words': {
    'a.pdf': 'refrigeration',
    'b.pdf': 'maintenance',
    'c.html': 'Gesamtkonzept',
    'd.pdf': 'Schrödinger',
  },
  'declared-charsets': {
    'd.html': '图书',
    'e.html': '仙台',
    'f.html': 'Владивосток',
  },
  'mail-parts-unread': {
    'bcc.eml': 'Quill',
    'calendar.ics': 'walrus pelican',
    'image-only-html.eml': 'quokka',
  },
  'markdown-loses-text': { 'a.md': 'hedgehog', 'b.md': 'Antelope' },
  'office-files-unsearched': {
    'a.docx': 'flamingo',
    'b.xlsx': 'toucan',
    'c.odt': 'puffin',
    'd.epub': 'kestrel',
  },
  'office-small-misreads': {
    'header.docx': 'LISBON',
    'hours.xlsx': 'Fennec 37:30',
    'page-mark.epub': 'dugong',
  },
  'old-html-too-deep': { 'a.html': 'bandicoot' },
  'pdf-arabic-hindi': {
    'arabic.pdf': 'المكتبة المدينة الاجتماع الطلاب',
    'hindi.pdf': 'किताब दिल्ली',
  },
  'pdf-cjk-no-text': { 'ja.pdf': '大阪 osprey', 'zh.pdf': '深圳 condor', 'ko.pdf': '인천' },
  'pdf-form-values': { 'form.pdf': 'mongoose' },
  'pdf-portfolio': { 'portfolio.pdf': 'iguana' },
  'pdf-spaced-letters': { 'heading.pdf': 'quarterly summary', 'tracked.pdf': 'annual accounts' },
  'text-with-nul': { 'a.log': 'capybara', 'b.txt': 'marten' },
  'xlsx-part-names': { 'export.xlsx': 'marmot' },
};

export function testRealFiles(setUp: SetUp): void {
  test.each(Object.entries(cases))('%s: each word finds its file', async (folder, wanted) => {
    const names = readdirSync(join(fixtures, folder));
    const { found } = await indexOf(
      setUp,
      Object.fromEntries(names.map((name) => [name, readFileSync(join(fixtures, folder, name))])),
    );
    for (const [name, words] of Object.entries(wanted))
      for (const word of words.split(' ')) expect(await found(word), word).toEqual([name]);
  });

  test('folding keeps different words apart', async () => {
    const { found } = await indexOf(setUp, { a: 'мой かき', b: 'мои かぎ' });
    expect(await Promise.all(['МОЙ', 'мои', 'かぎ'].map((word) => found(word)))).toEqual([
      ['a'],
      ['b'],
      ['b'],
    ]);
  });

  test('a file that holds an identifier as typed comes first, by text and by default', async () => {
    const errors = Array.from({ length: 15 }, (_, i) => [
      `n${i}`,
      `Error code ERR-${48_037 + i * 37} was raised.`,
    ]);
    const hosts = ['10.0.1.2', '10.0.2.1.7', '10.0.2.1', '10.2.0.1'].map((ip, i) => [
      `host${i}`,
      `It answers on ${ip}.`,
    ]);
    const { files, found, write } = await indexOf(setUp, {
      ...Object.fromEntries([...errors, ...hosts]),
      minutes: `${'The garden club met. '.repeat(50)}Someone noted ticket ERR-48213 in passing.`,
      march: 'The outage happened on 2024-03-11.',
      november: 'The outage of the pump happened at 2024-11-03T10:00Z.',
    });
    const vector = Float32Array.of(1, 0);
    const embedded = {
      mediaType: 'text/plain',
      collection: '$bw/m',
      start: 0,
      vectorBase64: bytesOfVector(vector).toString('base64'),
    };
    await write(
      ...errors.map(([path = ''], i) =>
        putRow('vector', idOf(cid, i, 0, 0), { path, ...embedded }),
      ),
    );
    const meaning = { model: 'm', vector, similarityMin: 0.15 };
    const wanted = {
      'ERR-48213': 'minutes',
      'error code err-48213': 'minutes',
      '10.0.2.1': 'host2',
      '2024-11-03': 'november',
      'error "noted ticket"': 'minutes',
    };
    for (const mode of ['text', 'hybrid'] as const)
      for (const [words, path] of Object.entries(wanted))
        expect((await files(words, { mode }, meaning)).hits[0]?.path, words).toBe(path);
    expect([await found('10.0.2.9'), (await files('ERR-99999', {}, meaning)).hits]).toEqual([
      [],
      [],
    ]);
    const far = { ...meaning, vector: Float32Array.of(0.2, 0.98) };
    expect((await files('xqzvb', {}, far)).hits).toEqual([]);
  });

  test('operators filter whole files, and only when they are asked for', async () => {
    const { found } = await indexOf(setUp, {
      a: 'The cooling costs of refrigeration.',
      b: `Costs of cooling. ${'Filler text. '.repeat(600)} A draft.`,
      c: 'A cooled cost.',
    });
    const filtered = async (words: string): Promise<string[]> =>
      (await found(words, { operators: true })).sort();
    expect(await filtered('"cooling costs"')).toEqual(['a']);
    expect(await filtered('cooling -draft')).toEqual(['a', 'c']);
    expect(await filtered('cooling -"cooling costs"')).toEqual(['b', 'c']);
    expect(await filtered('cost refrigerat*')).toEqual(['a']);
    expect([await filtered('refr*'), await filtered('cooli*'), await filtered('coolx*')]).toEqual([
      ['a'],
      ['a', 'b'],
      [],
    ]);
    expect(await found('cooling -draft')).toHaveLength(3);
    for (const text of [
      '"',
      '""',
      '-',
      '*',
      '-*',
      '"x',
      '-draft',
      'NEAR(x y)',
      '\0',
      'x:y*',
      '½*',
      '"\u0640"',
    ])
      expect(await filtered(text), text).toEqual([]);
  });

  test("a hit has its pin's name, and its snippet marks the matches", async () => {
    const { files } = await indexOf(setUp, {
      a: `${'Filler text. '.repeat(90)}Otters swim to Łódź. ${'More. '.repeat(90)}`,
    });
    const [hit] = (await files('otter lodz')).hits;
    expect(hit?.pinName).toBe('shelf');
    expect(hit?.marks.map(({ start, end }) => hit.snippet.slice(start, end))).toEqual([
      'Otters',
      'Łódź',
    ]);
  });
}
