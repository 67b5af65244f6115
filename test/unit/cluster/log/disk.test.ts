import { spawnSync } from 'node:child_process';
import { open, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test, vi } from 'vitest';
import { createDisk } from '#cluster/log/disk.ts';
import { withFolder } from './log-fixture.ts';

const source = fileURLToPath(new URL('../../../../src/cluster/log/disk.ts', import.meta.url));

test('a file that can be made only once others are closed is made then', () =>
  withFolder(async (dir) => {
    const script = `
      import { closeSync, openSync } from 'node:fs';
      import { createDisk } from ${JSON.stringify(source)};
      const disk = createDisk();
      const taken = [];
      let code = '';
      while (code === '')
        try {
          taken.push(openSync('/dev/null'));
        } catch (thrown) {
          code = thrown.code;
        }
      const made = disk.create(${JSON.stringify(join(dir, 'segment'))});
      const end = made.then(() => 'made', (thrown) => thrown.code);
      setTimeout(() => taken.splice(0).forEach((file) => closeSync(file)), 200);
      console.log(code, await end);
    `;
    const run = 'ulimit -n 64 && exec "$0" --input-type=module --eval "$1"';
    const { stdout } = spawnSync('sh', ['-c', run, process.execPath, script], { timeout: 60_000 });
    expect(stdout.toString()).toBe('EMFILE made\n');
  }));

test('a look at the path does not run on the event loop', () =>
  withFolder(async (dir) => {
    const path = join(dir, 'segment');
    const file = await createDisk().create(path);
    await file.isAt(path);
    const looking = file.isAt(path);
    // This runs once no promise reaction is left, and before any answer of the thread pool.
    const drained = new Promise((resolve) => process.nextTick(resolve, 'pending'));
    expect(await Promise.race([looking, drained])).toBe('pending');
    expect(await looking).toBe(true);
    await file.close();
  }));

test('which file is open is asked once; after that a look is one call', () =>
  withFolder(async (dir) => {
    const path = join(dir, 'segment');
    await writeFile(path, 'bytes');
    const handle = await open(path);
    const asked = vi.spyOn(Object.getPrototypeOf(handle) as typeof handle, 'stat');
    await handle.close();
    const file = await createDisk().open(path);
    for (let look = 0; look < 3; look++) expect(await file.isAt(path)).toBe(true);
    await rename(path, join(dir, 'away'));
    expect(await file.isAt(path)).toBe(false);
    await writeFile(path, 'bytes');
    expect(await file.isAt(path)).toBe(false);
    expect(await file.isAt(join(dir, 'away'))).toBe(true);
    expect(asked).toHaveBeenCalledTimes(1);
    asked.mockRestore();
    await file.close();
  }));
