/** The nightly job's script, in a package that nvm's npm has installed. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';

test("the update finds the Node and the npm of the package's prefix", async () => {
  const prefix = mkdtempSync(join(tmpdir(), 'bellwether-nvm-'));
  onTestFinished(() => rmSync(prefix, { recursive: true }));
  const installed = join(prefix, 'lib/node_modules/bellwether');
  const programs = {
    // The machine may have an npm on its PATH, so this one has a name of its own.
    [join(prefix, 'bin/npm-of-nvm')]: 'echo npm ran',
    [join(prefix, 'bin/node')]: 'npm-of-nvm',
  };
  for (const [path, line] of Object.entries(programs)) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  }
  const script = join(installed, 'scripts/auto-update');
  cpSync(new URL('../../../../scripts/auto-update', import.meta.url), script);
  await execa(script, ['--data', prefix], { env: { PATH: '/usr/bin:/bin' } });
  expect(readFileSync(join(prefix, 'logs/auto-update.log'), 'utf8')).toContain('npm ran');
});
