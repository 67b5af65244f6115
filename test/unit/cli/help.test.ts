import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { everyday, lookAlikes, topics } from '#cli/help-texts.ts';
import { processIo } from '#cli/io.ts';
import { createProgram } from '#cli/program.ts';
import { scratchHome } from './command-line.ts';

const names = (await createProgram(processIo, () => undefined)).commands
  .map((command) => command.name())
  .filter((name) => name !== 'complete');

test('--help fits 30 lines of 80 columns, and names real commands', async () => {
  const { run } = scratchHome();
  const { code, out } = await run(['--help']);
  const lines = out.trimEnd().split('\n');
  expect([code, lines.filter(({ length }) => length > 80)]).toEqual([0, []]);
  expect(lines.length).toBeLessThanOrEqual(30);
  expect(names).toEqual(expect.arrayContaining(Object.keys(everyday)));
  expect((await run(['help'])).out).toBe(out);
  expect(await run([])).toMatchObject({ code: 2, err: out });
});

test('every command is in exactly one topic, and no topic hides a command', async () => {
  const { run } = scratchHome();
  expect(topics.flatMap(({ commands }) => commands.split(' ')).sort()).toEqual(names.toSorted());
  const all = (await run(['help', '--all'])).out;
  for (const { name, commands } of topics) {
    expect(names).not.toContain(name);
    const { out } = await run(['help', name]);
    expect(out.match(/(?<=^ {2})[\w-]+/gm)).toEqual(commands.split(' '));
    expect(all).toContain(out);
  }
});

test('help explains a command, and refuses an unknown word', async () => {
  const { run } = scratchHome();
  for (const words of [['add'], ['nodes'], ['pin'], ['pin', 'add']])
    expect(await run(['help', ...words])).toEqual(await run([...words, '--help']));
  const unknown = await run(['help', 'nonsense']);
  expect(unknown).toMatchObject({ code: 2, out: '', err: expect.stringContaining("'nonsense'") });
});

test('commands that are easy to confuse point to each other', async () => {
  const { run } = scratchHome();
  for (const group of lookAlikes.map(Object.keys))
    for (const name of group) {
      const [, seeAlso = ''] = (await run(['help', ...name.split(' ')])).out.split('See also:\n');
      const others = group.filter((other) => other !== name);
      expect(seeAlso.match(/(?<=^ {2})\S+( rm)?/gm)).toEqual(others);
    }
});

test('the reference explains each option in place', () => {
  const page = readFileSync(new URL('../../../docs/cli.md', import.meta.url), 'utf8');
  expect(page).not.toContain('as above');
});

test.each(['backup --help', 'restore --help', 'name rollback papers --to yesterday'])(
  '%s fits a terminal of 80 columns',
  async (line) => {
    const { out, err } = await scratchHome().run(line.split(' '), {}, { columns: 80 });
    const lines = (out + err).split('\n');
    expect(lines.length).toBeGreaterThan(3);
    expect(lines.filter(({ length }) => length > 80)).toEqual([]);
  },
);
