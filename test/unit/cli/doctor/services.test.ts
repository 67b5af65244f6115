/** The files are those that `agent --service` and `backup schedule` write. */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { scriptText } from '#cli/backup/nightly-texts.ts';
import { lostPrograms } from '#cli/doctor/services.ts';
import { unitText } from '#cli/service-unit.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-services-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(name: string, text = ''): string {
  const path = join(root, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const lost = () => lostPrograms({ HOME: join(root, 'home') }, join(root, 'etc'));

test.each(['plain', `Ann's "5%" $$ a\\b`])(
  'units and nightly backups are named once their Node or program in %s is gone',
  (folder) => {
    const program = ['node', 'bellwether'].map((name) => write(join(folder, name)));
    const service = { name: 'm1', options: { data: root }, env: {} };
    const command = [...program, 'backup'];
    const job = { hour: 2, minute: 0, probe: [], prune: null, variables: {}, needs: [] };
    const script = scriptText({ ...job, command, user: null });
    const files = [
      write('etc/systemd/system/bellwether-m1.service', unitText(service, program)),
      write('etc/bellwether-nightly-backup.sh', script),
      write('home/.config/bellwether/bellwether-nightly-backup.sh', script),
    ];
    expect(lost()).toEqual([]);
    for (const gone of program.toReversed()) {
      rmSync(gone);
      expect(lost()).toMatchObject(files.map((file) => ({ file, program: gone })));
    }
    expect(lost().map(({ remedy }) => remedy)).toEqual([
      expect.stringMatching(/agent --service.*restart bellwether-m1\.service$/),
      ...Array(2).fill(expect.stringContaining('backup schedule')),
    ]);
  },
);

test("the update's unit, other programs' units and a machine without units are in order", () => {
  expect(lost()).toEqual([]);
  write('etc/systemd/system/other.service', 'ExecStart=/gone/program');
  const shipped = new URL('../../../../config/systemd', import.meta.url);
  cpSync(shipped, join(root, 'etc/systemd/system'), { recursive: true });
  expect(lost()).toEqual([]);
});
