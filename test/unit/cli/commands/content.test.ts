/** `add` and `get` with the paths, names and options that people bring. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isExcluded } from '#base/system/exclude.ts';
import { commandLine } from '../command-line.ts';

const cidIn = ({ out }: { out: string }): string => out.split(' ')[0] ?? '';

test('names come back byte for byte, in a folder and alone', async () => {
  const { home, write, run } = await commandLine();
  const names = [
    'mnt-my\\x2ddisk.mount',
    'end\\',
    'caf\ufffd.txt',
    '\ufeffa',
    'a\nb',
    '50% ?#',
    'e\u0301 ',
  ];
  for (const name of names) write(`in/${name}`, name);
  const cid = cidIn(await run(['add', '~/in']));
  expect(await run(['get', cid, '-o', '~/out/'])).toMatchObject({ code: 0 });
  expect(readdirSync(`${home}/out`).sort()).toEqual(names.toSorted());
  for (const [i, name] of names.entries()) {
    await run(['get', `${cid}/${name}`, `--output=~/${i}`]);
    expect(readFileSync(`${home}/${i}`, 'utf8')).toBe(name);
  }
  expect(await run(['add', `~/in/${names[0]}`])).toMatchObject({ code: 0 });
});

test('a name that is not UTF-8 is named before anything is sent, unless excluded', async () => {
  const { home, write, run, agent } = await commandLine();
  write('old/a');
  writeFileSync(Buffer.from(`${home}/old/caf\xe9.txt`, 'latin1'), '');
  const { code, err } = await run(['add', '~/old/a', '~/old']);
  expect([code, agent.stored.size]).toEqual([2, 0]);
  expect(err).toContain('/old/caf\\xe9.txt: the name is not UTF-8');
  expect(await run(['add', '~/old', '--exclude', '*.txt'])).toMatchObject({ code: 0 });
});

test('several paths and standard input get one pin each', async () => {
  const { write, run, agent } = await commandLine();
  const stdin = vi.spyOn(process, 'stdin', 'get');
  stdin.mockReturnValue(Readable.from([Buffer.from('piped')]) as typeof process.stdin);
  onTestFinished(() => stdin.mockRestore());
  const paths = [write('a', '1'), '-', write('b', '22')];
  expect(await run(['add', ...paths, '~/absent'])).toMatchObject({ code: 3, out: '' });
  expect(await run(['add', ...paths, '--name', 'x'])).toMatchObject({ code: 2, out: '' });
  expect(await run(['add', '-', '-'])).toMatchObject({ code: 2, out: '' });
  const lines = (await run(['add', ...paths, '--json'])).out.trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { name: 'a', bytes: 1 },
    { name: 'stdin', bytes: 5 },
    { name: 'b', bytes: 2 },
  ]);
  expect(agent.stored.size).toBe(3);
});

test('hidden entries are included and named, or left out', async () => {
  const { write, run } = await commandLine();
  for (const path of ['plain/a', 'all/a', 'all/.env', 'all/.git/.keep']) write(path, 'x');
  const plain = await run(['add', '~/plain']);
  const all = await run(['add', '~/all', '--json']);
  expect(JSON.parse(all.out)).toMatchObject({ files: 3, hidden: ['.env', '.git'] });
  expect(all.err).toContain('includes hidden .env, .git; --no-hidden');
  for (const flags of [['--no-hidden'], ['--exclude', '*env', '--exclude', '.git/']]) {
    const without = await run(['add', '~/all', '--name', 'plain', ...flags]);
    expect([cidIn(without), without.err]).toEqual([cidIn(plain), '']);
  }
});

test.each([
  ['*.log', 'a/b/.c.log', false, true],
  ['*.log', 'a.log/b', false, true],
  ['build/', 'src/build', true, true],
  ['build/', 'src/build', false, false],
  ['/build', 'src/build', true, false],
  ['./build', 'build', true, true],
  ['src/*.js', 'src/a/b.js', false, false],
  ['**/tmp/*', '.cache/tmp/a', false, true],
])('--exclude %s on %s (folder: %s) is %s', (glob, path, isFolder, excluded) => {
  expect(isExcluded([glob], path, isFolder)).toBe(excluded);
});

test.each(['photos/2024', '..', '', 'é'.repeat(512)])(
  'the pin name %.20j is taken for a file, a folder and a CID',
  async (name) => {
    const { write, run, agent } = await commandLine();
    const cid = cidIn(await run(['add', write('d/f'), '--name', name]));
    expect((await agent.pin(cid)).name).toBe(name);
    expect(await run(['add', '~/d', '--name', name])).toMatchObject({ code: 0 });
    expect(await run(['pin', 'add', cid, '--name', name])).toMatchObject({ code: 0 });
  },
);

test('get says what is wrong with its output path', async () => {
  const { home, write, run } = await commandLine();
  const cid = cidIn(await run(['add', write('f')]));
  for (const [output, code, text] of [
    ['~/new/deep/out', 3, `the folder ${home}/new/deep is not there`],
    ['~/out/', 2, `${home}/out/ names a folder, but ${cid} is a file`],
    ['~/f/out', 1, "/f/out can't be written: a part of the path is a file"],
  ] as const)
    expect(await run(['get', cid, '-o', output])).toMatchObject({
      code,
      err: expect.stringContaining(text),
    });
  expect(readdirSync(home)).toEqual(['f']);
});

test('the files of a folder are read by their own CIDs, not by path', async () => {
  const { home, write, run, agent } = await commandLine();
  const file = cidIn(await run(['add', write('f', 'own')]));
  const folder = 'bafybeihhiihkflzjn7kwekoz5fg2oztbsfodxtfcvjtc5hrbpbkk6r4pgy';
  agent.reads.ls = async () => [{ path: 'a', type: 'file' as const, bytes: 3, cid: file }];
  await run(['get', folder, '-o', '~/out']);
  expect(readFileSync(`${home}/out/a`, 'utf8')).toBe('own');
});
