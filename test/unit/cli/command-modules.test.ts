/** A command line loads only what it needs. */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { processIo } from '#cli/io.ts';
import { createProgram } from '#cli/program.ts';

test('each command and alias is the same alone as among all others', async () => {
  const commandsFor = async (word?: string) =>
    (await createProgram(processIo, () => undefined, word)).commands;
  const all = await commandsFor();
  for (const command of all.filter((one) => !/^(help|complet)/.test(one.name())))
    for (const word of [command.name(), ...command.aliases()]) {
      const some = await commandsFor(word);
      const alone = some.find((one) => one.name() === command.name());
      expect(some.length, word).toBeLessThan(all.length);
      expect(alone?.helpInformation()).toBe(command.helpInformation());
    }
});

test('version, ls and status import no large library', () => {
  const entries = ['update/launcher', 'io', 'program', 'act', 'commands/files', 'commands/status'];
  const src = join(import.meta.dirname, '../../../src');
  const files = new Set(entries.map((one) => join(src, `cli/${one}.ts`)));
  const libraries = new Set<string>();
  const imports = /^(?:import|export) (?:\{[^}]*\}|(?!type )\w+) from '(?!node:)([^']+)'/gm;
  // The loop also visits the files that it adds.
  for (const file of files)
    for (const [, path = ''] of readFileSync(file, 'utf8').matchAll(imports))
      if (path.startsWith('.')) files.add(join(dirname(file), path));
      else if (path.startsWith('#')) files.add(join(src, path.slice(1)));
      else libraries.add(path.replace(/\/.*/, ''));
  expect([...libraries].sort()).toEqual([
    '@exodus',
    'commander',
    'fast-string-width',
    'fast-wrap-ansi',
    'multiformats',
  ]);
});
