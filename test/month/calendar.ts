/** One wall clock for all agents and commands of a test, which the test sets forward. */
import { globSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';

export const dayMs = 86_400_000;

export function createCalendar(dir: string) {
  const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
  const file = join(dir, 'clock');
  let aheadSeconds = 0;

  /** A time in the past changes nothing. */
  function advanceTo(wallMs: number): void {
    aheadSeconds = Math.max(aheadSeconds, Math.floor((wallMs - Date.now()) / 1000));
    writeFileSync(`${file}.next`, `+${aheadSeconds}`);
    renameSync(`${file}.next`, file);
  }
  advanceTo(0);

  return {
    advanceTo,
    nowMs: (): number => Date.now() + aheadSeconds * 1000,
    nodeFlags: ['--require', join(import.meta.dirname, 'hide-steps.cjs')],
    env: {
      LD_PRELOAD: present(library, 'the Debian package libfaketime'),
      FAKETIME_TIMESTAMP_FILE: file,
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      // With this workaround, every timed wait of a thread ends at once.
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    },
  };
}
