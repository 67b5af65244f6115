import { expect, test } from 'vitest';
import { programText } from '#cli/program-name.ts';

test.each([
  ['a checkout', '/home/me/flock/dist/bellwether.mjs', 'node dist/bellwether.mjs'],
  ['a folder beside it', '/home/me/other/dist/bellwether.mjs', 'node ../other/dist/bellwether.mjs'],
  ['far away', '/opt/bellwether.mjs', 'node /opt/bellwether.mjs'],
  ['sources', '/home/me/flock/src/cli/main.ts', 'node src/cli/main.ts'],
  ['npx', '/home/me/npx/node_modules/.bin/bellwether', 'node ../npx/node_modules/.bin/bellwether'],
  ['the PATH, as in the image', '/usr/local/bin/bellwether', 'bellwether'],
])('from %s', (_, script, text) => expect(programText(script, '/home/me/flock')).toBe(text));
