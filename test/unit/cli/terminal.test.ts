/** Help, tables, sentences and progress on a narrow terminal, and what people type by guessing. */
import type { Command } from 'commander';
import { afterEach, expect, test } from 'vitest';
import { version } from '#base/system/version.ts';
import { hitsText } from '#cli/commands/search.ts';
import { findingsText } from '#cli/doctor/doctor-command.ts';
import { processIo } from '#cli/io.ts';
import { createProgram } from '#cli/program.ts';
import { progressLine } from '#cli/progress.ts';
import { tableOf } from '#cli/table.ts';
import { paint, useTerminalOf, widthOf, wrapText } from '#cli/terminal.ts';
import { commandLine, scratchHome } from './command-line.ts';

const cid = 'bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku';
const narrow = (columns: number) => useTerminalOf({ env: {}, screen: { columns } });
const tooWide = (text: string, columns: number): string[] =>
  text.split('\n').filter((line) => widthOf(line) > columns);

afterEach(() => useTerminalOf({ env: {} }));

test('every help text fits 80 columns, and the list of commands fits 60', async () => {
  const helpOf = (command: Command): string =>
    command.helpInformation() + command.commands.map(helpOf).join('');
  expect(tooWide(helpOf(await createProgram(processIo, () => undefined)), 80)).toEqual([]);
  const { out } = await scratchHome().run(['--help'], { COLUMNS: '60' });
  expect(tooWide(out, 60)).toEqual([]);
});

test('a table drops its optional columns, then breaks text, and never cuts a CID', () => {
  const rows = [[cid, 'holiday photos of 2019', 'x']];
  const wide = tableOf(['CID', 'NAME', 'MINOR'], rows, ['MINOR']);
  expect(wide.split('\n')).toHaveLength(3);
  narrow(80);
  expect(tableOf(['CID', 'NAME', 'MINOR'], rows, ['MINOR'])).toBe(
    `NAME\nholiday photos of 2019\n  cid: ${cid}\n`,
  );
  narrow(32);
  expect(tableOf(['N', 'DETAIL'], [['a', 'one two three four five six seven']])).toBe(
    'N  DETAIL\na  one two three four five six\n   seven\n',
  );
});

test('one long name or word leaves the other rows as they are', () => {
  const long = `${'x'.repeat(30)} ${'y'.repeat(30)}`;
  narrow(40);
  const files = [
    ['a.txt', '1 B'],
    [long, '2 B'],
  ];
  expect(tableOf(['NAME', 'SIZE'], files)).toBe(`NAME   SIZE\na.txt  1 B\n${long}\n       2 B\n`);
  const path = `/${'z'.repeat(37)}`;
  const findings = [
    ['a', 'free'],
    ['b', path],
    ['c', 'free'],
  ];
  expect(tableOf(['N', 'DETAIL'], findings)).toBe(
    `N  DETAIL\na  free\nb\n  detail: ${path}\nc  free\n`,
  );
});

test("a hit's snippet is broken at spaces, and its path is not", () => {
  const path = 'notes of the last summer/day one.txt';
  const hit = { cid: 'C', path, name: 'a', pinName: '', mediaType: null, score: 1, marks: [] };
  narrow(20);
  expect(hitsText([{ ...hit, snippet: 'one two three four five' }])).toBe(
    `1. a\n   C/${path}\n   one two three\n   four five\n`,
  );
});

test('doctor gives free ports one row, and does not advise to install an unused daemon', () => {
  const free = { state: 'ok', detail: 'free', remedy: null } as const;
  const text = findingsText([
    { state: 'missing', what: 'program lotus', detail: 'not found', remedy: 'install it' },
    { ...free, what: 'port 9099 (agent)' },
    { ...free, what: 'port 4001/udp (ipfs)' },
  ]);
  expect(text.split('\n').slice(1)).toEqual([
    'optional  program lotus  not found',
    'ok        free ports     9099, 4001/udp',
    '',
  ]);
});

test('wide characters count twice', () => {
  expect(tableOf(['NAME', 'N'], [['写真集', 1]])).toBe('NAME    N\n写真集  1\n');
});

test('text hangs beside its label, and a command stays on one line', () => {
  const text = 'warning   It is down. Run `bellwether forget w1` now.\n';
  expect(wrapText(text)).toBe(text);
  narrow(40);
  expect(wrapText(text)).toBe('warning   It is down. Run\n          `bellwether forget w1` now.\n');
});

test.each([79, 39, 19])('progress fits %i columns', (width) => {
  const name = `${'写真/'.repeat(40)}end.iso`;
  const line = progressLine({ name, share: 0.5, figures: '1.50 GB 80.0 MB/s' }, width);
  expect(widthOf(line)).toBeLessThanOrEqual(width);
  expect(line).toMatch(/MB\/s$/);
});

test('colour needs a terminal, and follows NO_COLOR', () => {
  const screen = { columns: 80 };
  const painted = [{ env: {} }, { env: { NO_COLOR: '1' }, screen }, { env: {}, screen }].map(
    (io) => {
      useTerminalOf(io);
      return paint('red', 'a');
    },
  );
  expect(painted).toEqual(['a', 'a', '\x1b[31ma\x1b[39m']);
});

test('version, HOST:PORT, kubo and why NAME work', async () => {
  const { run, url } = await commandLine();
  expect((await run(['version'])).out).toBe(`${version}\n`);
  expect((await run(['leader', '--url', url.replace('http://', '')])).code).toBe(0);
  expect((await run(['daemon', 'status', 'kubo'])).out).toContain('ipfs (kubo)');
  expect((await run(['why', 'worker-1'])).out).toContain('worker-1 does not lead');
});

test('add takes labels and prints only the CID, and pin rm takes several', async () => {
  const { run, write } = await commandLine();
  const added = await run(['add', write('a.txt'), '-Q', '--label', 'team=a']);
  expect(added.out).toMatch(/^\w+\n$/);
  const first = added.out.trim();
  await run(['add', write('a.txt'), '--label', 'year=2020']);
  expect((await run(['pin', 'status', first])).out).toContain('labels team=a, year=2020');
  await run(['pin', 'add', cid]);
  expect((await run(['pin', 'rm', first, 'typo'])).out).toBe('');
  expect((await run(['pin', 'rm', first, cid])).out).toBe(`unpinned ${first}\nunpinned ${cid}\n`);
});

test('a minimum above the number of nodes is reported at once', async () => {
  const { run, write } = await commandLine();
  const { code, err } = await run(['add', write('a.txt'), '--min', '5']);
  expect([code, err]).toEqual([0, expect.stringContaining('5 copies need 5 masters or workers')]);
});

test('undrain names a node that is not draining', async () => {
  const { run } = await commandLine();
  const { code, err } = await run(['undrain', 'worker-1']);
  expect([code, err]).toEqual([3, 'bellwether: worker-1 is not draining\n']);
});

test('a command is broken so that a shell still takes it, and only once', () => {
  narrow(40);
  const text = wrapText("start it: bellwether agent --data '/srv/the first master' --service");
  expect(text).toBe(
    "start it:\n  bellwether agent --data \\\n    '/srv/the first master' --service",
  );
  expect(wrapText(text)).toBe(text);
});
