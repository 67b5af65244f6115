/** A real kubo's list of commands shows each new pin, and any gap between two looks. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { createPinActivity } from '#daemons/kubo/pin-activity.ts';
import { startKubo } from './foreign-daemons.ts';

test('a pin is noticed once, however many commands follow it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'pin-activity-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const kubo = await startKubo(join(dir, 'kubo'));
  onTestFinished(kubo.end);
  const client = createDaemonClient({ url: kubo.url, authorization: null, tls: null });
  onTestFinished(() => client.close());
  const activity = createPinActivity();
  const look = () => activity.mayHavePinned(client, AbortSignal.timeout(10_000));
  async function busyWork() {
    for (let i = 0; i < 30; i++) await fetch(`${kubo.url}/api/v0/id`, { method: 'POST' });
  }
  expect([await look(), await look()]).toEqual([true, false]);

  writeFileSync(join(dir, 'file'), 'mine');
  const cid = await kubo.ipfs('add', '-Q', join(dir, 'file'));
  await busyWork();
  expect([await look(), await look()]).toEqual([true, false]);
  await kubo.ipfs('pin', 'add', '--name=mine', cid);
  expect([await look(), await look()]).toEqual([true, false]);

  await kubo.ipfs('diag', 'cmds', 'clear');
  expect([await look(), await look(), await look()]).toEqual([true, true, false]);
});
