/** Which lines of a peer's output show that it fails to fetch changes, and for how long. */
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createOutputLog } from '#daemons/output-log.ts';
import { createFailedFetches } from '#fleet/federation/failed-fetches.ts';

const failure =
  'ERROR\tcrdt\terror processing new head: error getting root delta priority: deadline exceeded';

function open() {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-output-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  let nowMs = 0;
  const fetches = createFailedFetches(() => nowMs);
  /** Appends a line a minute after the one before. Returns whether the peer then counts as failing. */
  return async (line: string, pid = 1): Promise<boolean> => {
    nowMs += 60_000;
    appendFileSync(join(folder, 'output.log'), `${line}\n`);
    const peer = { type: 'ipfs_cluster_service', pid } as const;
    await fetches.read(peer, createOutputLog(folder));
    return fetches.isFailing(peer);
  };
}

test('a failed fetch counts until the next one is overdue', async () => {
  const log = open();
  const seen = [];
  for (const line of ['ready', 'pin added', failure, 'pin added', 'pin added', 'pin added'])
    seen.push(await log(line));
  expect(seen).toEqual([false, false, true, true, true, false]);
});

test('the failures of an earlier process do not count', async () => {
  const log = open();
  await log('ready');
  expect([await log(failure), await log(failure, 2), await log('ready', 2)]).toEqual([
    true,
    false,
    false,
  ]);
});
