/** Queries, filters and answers, which are the same with every engine. */
import { expect, test } from 'vitest';
import { temporaryName } from '#base/wire/files/pin-kind.ts';
import { idOf, keyOf, removeRow } from '#search/plan/rows.ts';
import { cidOf } from '../unit/cluster/catalog/log-writer.ts';
import { chunk, file, named, type SetUp } from './fixture.ts';

const c1 = cidOf(1);
const c2 = cidOf(2);

export function testQueries(setUp: SetUp): void {
  async function withFiles() {
    const search = setUp();
    await search.write(
      named(c1, 'arctic', { team: 'biology' }),
      ...file(c1, 0, 'sea/walrus.md', 'text/markdown', 'Walruses swim.', 'A walrus has tusks.'),
      ...file(c1, 1, 'city.html', 'text/html', 'Köln 東京都の天気'),
      named(c2, 'report.pdf'),
      ...file(c2, 0, '', 'application/pdf', 'One walrus among many other animals of the cold sea.'),
    );
    const found = async (words: string, more = {}) =>
      (await search.files(words, more)).hits.map(({ name }) => name);
    return { ...search, found };
  }

  test('text search gives one hit a file, and finds stems, accents, CJK, names and labels', async () => {
    const { files, found } = await withFiles();
    expect(await files('the tusk')).toMatchObject({
      mode: 'text',
      hits: [
        {
          cid: c1,
          path: 'sea/walrus.md',
          mediaType: 'text/markdown',
          snippet: 'A walrus has tusks.',
        },
      ],
    });
    expect(await found('walrus')).toEqual(['walrus.md', 'report.pdf']);
    expect([await found('koln'), await found('天気'), await found('気天')]).toEqual([
      ['city.html'],
      ['city.html'],
      [],
    ]);
    expect([await found('biology'), await found('report')]).toEqual([['arctic'], ['report.pdf']]);
  });

  test('filters by media type and label', async () => {
    const { found } = await withFiles();
    expect(await found('walrus', { mediaType: 'text/*' })).toEqual(['walrus.md']);
    expect(await found('report', { mediaType: 'application/pdf' })).toEqual(['report.pdf']);
    expect(await found('walrus', { labels: ['team=biology', 'team'] })).toEqual(['walrus.md']);
    expect(await found('walrus', { labels: ['team=bio'] })).toEqual([]);
  });

  test('filters by place, and leaves out pins', async () => {
    const { found } = await withFiles();
    const at = (cid: string, path: string) => found('walrus', { within: { cid, path } });
    for (const path of ['', 'sea', 'sea/walrus.md'])
      expect(await at(c1, path)).toEqual(['walrus.md']);
    expect([await at(c1, 'se'), await at(c2, '')]).toEqual([[], ['report.pdf']]);
    expect(await found('walrus', { without: [c1] })).toEqual(['report.pdf']);
  });

  test('of a folder that was added twice, the newest copy of a file comes first or alone', async () => {
    const { files, write } = setUp();
    for (const [cid, notes] of [
      [c1, 'Rent, rent and rent.'],
      [c2, 'The rent is due on the first day of each month.'],
    ] as const)
      await write(
        named(cid, 'family'),
        ...file(cid, 0, 'notes.txt', 'text/plain', notes),
        ...file(cid, 1, 'cake.txt', 'text/plain', 'Flour and eggs.'),
      );
    const pins = async (words: string, more = {}) =>
      (await files(words, more)).hits.map(({ cid }) => cid);
    const [first, second] = (await files('rent')).hits;
    expect([first?.cid, second?.cid]).toEqual([c2, c1]);
    expect(first?.score).toBeGreaterThan(second?.score ?? 0);
    expect(await pins('rent', { limit: 1 })).toEqual([c2]);
    expect(await pins('flour')).toEqual([c2]);
    expect(await pins('flour', { allVersions: true })).toEqual([c2, c1]);
    // The versions of two names are no copies of each other, whatever their pins are named.
    const { hits } = await files('flour', { names: { [c1]: 'ours', [c2]: 'theirs' } });
    expect(hits.map(({ inName }) => inName).sort()).toEqual(['ours', 'theirs']);
    await write(named(c2, temporaryName));
    expect(await pins('flour')).toEqual([c1]);
  });

  test('query text is never syntax', async () => {
    const { found } = await withFiles();
    for (const text of ['"', 'AND', 'words:', '*', '^', 'NEAR(x y)', "'; --", '\0', '-'])
      expect([await found(text), await found(`${text} tusks`)]).toEqual([[], ['walrus.md']]);
  });

  test('a removed pin is no hit while its rows remain, and a renamed one has its new name', async () => {
    const { found, write } = await withFiles();
    await write({ type: 'pin.rm', cid: c1, expectedVersion: null }, named(c2, 'summary.pdf'));
    expect([await found('walrus'), await found('report')]).toEqual([['summary.pdf'], []]);
  });

  test("meaning uses only the query's model, and hybrid fuses both rankings", async () => {
    const { files, write } = await withFiles();
    await write(chunk(c2, 0, '', 'm', [1, 1]), chunk(c1, 0, 'sea/walrus.md', 'other', [1, 0]));
    const meaning = (model: string) => ({ model, vector: Float32Array.of(1, 0), similarityMin: 0 });
    expect((await files('x', { mode: 'semantic' }, meaning('m'))).hits).toMatchObject([
      { cid: c2, snippet: expect.stringMatching(/^walrus among/) },
    ]);
    expect(await files('walrus', {}, meaning('m'))).toMatchObject({
      mode: 'hybrid',
      hits: [{ cid: c2 }, { cid: c1 }],
    });
    expect((await files('walrus', { mode: 'semantic' }, meaning('third'))).mode).toBe('text');
  });

  test('a pin that is removed is no hit, even before the engine has caught up', async () => {
    const { found, apply, text } = await withFiles();
    apply([{ type: 'pin.rm', cid: c1, expectedVersion: null }]);
    expect(await found('walrus')).toEqual(['report.pdf']);
    await expect(text(c1, 'city.html')).rejects.toMatchObject({ code: 'not-found' });
  });

  test('new labels filter the files of a pin, and removed or replaced rows are not found', async () => {
    const { found, write } = await withFiles();
    await write(named(c1, 'arctic', { team: 'a=b' }));
    expect(await found('tusks', { labels: ['team=biology'] })).toEqual([]);
    expect(await found('tusks', { labels: ['team=a=b'] })).toEqual(['walrus.md']);
    await write(
      removeRow('text', keyOf('text', idOf(c1, 0, 1))),
      ...file(c1, 1, 'city.html', 'text/html', 'Bonn'),
    );
    expect([await found('tusks'), await found('koln'), await found('bonn')]).toEqual([
      [],
      [],
      ['city.html'],
    ]);
  });

  test('the text of a file is read in parts', async () => {
    const { text } = await withFiles();
    expect(await text(c1, 'sea/walrus.md', 9, 13)).toEqual({
      mediaType: 'text/markdown',
      isPlain: true,
      characters: 33,
      text: 'swim.A walrus',
      nextOffset: 22,
    });
    expect(await text(c2, '', 48)).toMatchObject({
      isPlain: false,
      text: 'sea.',
      nextOffset: null,
    });
    await expect(text(c1, 'sea')).rejects.toThrow(`no text has been extracted from ${c1}/sea`);
  });

  test('filters and operators apply to a search by meaning, whose scores are cosines', async () => {
    const { files, write } = await withFiles();
    await write(chunk(c1, 0, 'sea/walrus.md', 'm', [3, 4]), chunk(c2, 0, '', 'm', [1, 0]));
    const meaning = { model: 'm', vector: Float32Array.of(1, 0), similarityMin: 0.15 };
    const hits = async (words: string, more = {}) =>
      (await files(words, { mode: 'semantic', operators: true, ...more }, meaning)).hits;
    const walrus = { cid: c1, score: expect.closeTo(0.6) };
    expect(await hits('sea')).toMatchObject([{ cid: c2, score: expect.closeTo(1) }, walrus]);
    expect(await hits('sea', { labels: ['team'] })).toMatchObject([walrus]);
    expect(await hits('sea -cold')).toMatchObject([walrus]);
    expect(await hits('"has tusks"')).toMatchObject([walrus]);
  });

  test.each([false, true])(
    "a model's collection takes queries by a vector; exact: %s",
    async (exact) => {
      const { nearest, write } = await withFiles();
      await write(chunk(c1, 0, 'sea/walrus.md', 'm', [3, 4]), chunk(c2, 0, '', 'm', [1, 0]));
      const ask = (more = {}, vector = [0, 2]) =>
        nearest(vector, { collection: '$bw/m', exact, ...more });
      expect(await ask({ limit: 1 })).toEqual([
        {
          key: keyOf('vector', idOf(c1, 0, 0, 0)),
          score: expect.closeTo(0.8),
          value: {
            path: 'sea/walrus.md',
            mediaType: 'text/plain',
            collection: '$bw/m',
            start: 4,
            vectorBase64: 'AABAQAAAgEA=',
          },
        },
      ]);
      const filter = { path: '', start: 4, mediaType: 'text/plain', collection: '$bw/m' };
      expect(await ask({ filter })).toMatchObject([{ value: { path: '' } }]);
      for (const none of [{ start: '4' }, { start: 4.5 }, { other: null }])
        expect(await ask({ filter: none })).toEqual([]);
      await expect(ask({}, [1, 0, 0])).rejects.toThrow("3 dimensions; collection '$bw/m' has 2");
      await expect(ask({ collection: '$bw/x' })).rejects.toThrow(
        "no collection '$bw/x'; there are: $bw/m",
      );
    },
  );

  test('operators filter whole files when most files have their words', async () => {
    const { files, write } = setUp();
    const sections = (at: number): string[] => [
      `Ledger ${at % 100 === 0 ? 'cooling costs' : 'cooled cost'}.`,
      at % 200 === 1 ? 'Final.' : 'A draft.',
    ];
    const all = Array.from({ length: 600 }, (_, at) =>
      file(c1, at, `${at}`, 'text/plain', ...sections(at)),
    );
    await write(named(c1, 'many'), ...all.flat());
    const found = async (words: string): Promise<number[]> =>
      (await files(words, { operators: true, limit: 200 })).hits
        .map(({ path }) => Number(path))
        .sort((a, b) => a - b);
    expect(await found('ledger -draft')).toEqual([1, 201, 401]);
    expect(await found('"cooling costs"')).toEqual([0, 100, 200, 300, 400, 500]);
    expect(await found('final coole*')).toEqual(expect.arrayContaining([1, 201, 401]));
    expect(await found('ledger')).toHaveLength(200);
  });

  test('feedback adds a file that shares words only with the best hits', async () => {
    const { files, write } = setUp();
    const bodies = [
      ...Array.from({ length: 10 }, () => 'Lift and drag of swept wings in supersonic flow.'),
      'Supersonic flow.',
      'Baking bread.',
    ];
    await write(
      named(c1, 'papers'),
      ...bodies.flatMap((body, at) => file(c1, at, `${at}`, 'text/plain', body)),
      chunk(c1, 0, '0', 'm', [1, 0]),
    );
    const meaning = { model: 'm', vector: Float32Array.of(1, 0), similarityMin: 0.15 };
    const found = async (words: string) =>
      (await files(words, { limit: 20 }, meaning)).hits.map(({ path }) => path).slice(10);
    expect(await found('lift drag')).toEqual([]);
    expect(await found('lift drag swept wings aircraft')).toEqual(['10']);
  });

  test('the longest queries and paths are answered', async () => {
    const { files, write } = await withFiles();
    const path = `${'deep/'.repeat(7000)}narwhal`;
    await write(...file(c1, 2, path, 'text/plain', 'x'.repeat(600)));
    const first = async (words: string) => (await files(words, { operators: true })).hits[0]?.path;
    const letters = (at: number): string =>
      [...`${at}`].map((digit) => 'abcdefghij'[Number(digit)]).join('');
    const many = (count: number, word: (text: string) => string): string[] =>
      Array.from({ length: count }, (_, at) => word(letters(at)));
    expect([await first('narwhal'), await first('x'.repeat(600))]).toEqual([path, path]);
    expect(await first(many(64, (text) => `${text}refrigeratings*`).join(' '))).toBeUndefined();
    expect(await first(`tusks ${many(480, String).join('_')}`)).toBe('sea/walrus.md');
  });
}
