/** The manual's commands turn a key file into the passphrase that `age` asks for. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { typedForm } from '#base/system/age.ts';
import { normalised } from '#cli/passphrase.ts';
import { needs } from '../../../machine.ts';
import { scratchHome } from '../command-line.ts';

const manual = readFileSync(join(import.meta.dirname, '../../../../docs/backups.md'), 'utf8');

test.for([
  ['bytes that are no text', Buffer.from([0xff, 0, 1, 0x0a])],
  ['several lines of text', Buffer.from('one\ntwo\n\n')],
  ['several lines of text', Buffer.from('one\r\ntwo\r\n')],
  ['several lines of text', Buffer.from('one\ntwo')],
] as const)('%s', ([kind, bytes], context) => {
  needs('GNU sed', context);
  const { home, write } = scratchHome();
  write('backup.key', bytes);
  const command = manual.split('\n').find((line) => line.endsWith(`# ${kind}`)) ?? '';
  const typed = execFileSync('sh', ['-c', command], { cwd: home, encoding: 'utf8' });
  expect(typed).toBe(typedForm(normalised(bytes)));
});
