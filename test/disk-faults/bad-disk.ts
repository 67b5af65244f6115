/** Makes permissions, read errors and slow reads real for agents, also when the tests run as root. Linux. */
import { execFileSync } from 'node:child_process';
import { linkSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Range } from './harm.ts';

export function createBadDisk() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-bad-disk-'));
  const library = join(dir, 'bad-sectors.so');
  const control = join(dir, 'sectors');
  const slow = join(dir, 'slow');
  const link = join(dir, 'inode');
  const source = join(import.meta.dirname, 'bad-sectors.c');
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, source]);
  const asUser = ['setpriv', '--bounding-set=-dac_override,-dac_read_search'];
  return {
    /** For `createCluster`. */
    options: {
      wrapper: process.getuid?.() === 0 ? asUser : [],
      env: { LD_PRELOAD: library, BAD_SECTORS: control, SLOW_READS: slow },
    },
    /** Applies to the agents that start afterwards. A new file of that name can be read. */
    failReads(path: string, { start, end }: Range): void {
      linkSync(path, link); // so that no new file gets its inode
      const { dev, ino } = statSync(path, { bigint: true });
      writeFileSync(control, `${dev} ${ino} ${start} ${end}`);
    },
    /** Applies at once, to reads of a megabyte. */
    slowReads: (isSlow: boolean): void => (isSlow ? writeFileSync(slow, '') : rmSync(slow)),
    mend(): void {
      for (const path of [control, link]) rmSync(path, { force: true });
    },
    close: (): void => rmSync(dir, { recursive: true }),
  };
}

export type BadDisk = ReturnType<typeof createBadDisk>;
