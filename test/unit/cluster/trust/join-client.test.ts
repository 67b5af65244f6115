/** Folders that a `join` finds: one that remembers the last try, and those that hold a node. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createSystemClock } from '#base/system/system-clock.ts';
import { encodeJoinToken } from '#base/wire/trust/join-token.ts';
import { lastJoinRequest, type MemberFile, openDataFolder } from '#cluster/datadir/data-folder.ts';
import { bootstrapCluster } from '#cluster/trust/bootstrap.ts';
import { joinCluster } from '#cluster/trust/join-client.ts';
import { clusterId, pair } from '../node/credentials.ts';

const token = encodeJoinToken({
  clusterId,
  networkKey: 'ab'.repeat(32),
  authority: pair.x,
  id: '0'.repeat(16),
  secret: '1'.repeat(32),
  role: 'worker',
  // Nobody listens there: the discard port of loopback.
  addresses: ['/ip4/127.0.0.1/tcp/9'],
});

test('a failed join keeps name and zone for the next try', async () => {
  const path = mkdtempSync(join(tmpdir(), 'bellwether-joining-'));
  try {
    expect(lastJoinRequest(path)).toEqual({});
    const folder = openDataFolder(path);
    const wish = { name: 'w1', zone: 'attic', rank: 0 };
    await expect(joinCluster(folder, token, wish, createSystemClock())).rejects.toThrow(
      /only loopback addresses.*--mesh-host/,
    );
    folder.release();
    expect(lastJoinRequest(path)).toEqual({ nodeId: 'w1', zone: 'attic' });
  } finally {
    rmSync(path, { recursive: true, force: true });
  }
});

test('a folder that holds a node is not joined with, nor started where that is not meant', async () => {
  const path = mkdtempSync(join(tmpdir(), 'bellwether-joining-'));
  const folder = openDataFolder(path);
  try {
    const wish = { name: 'm2', zone: 'attic', rank: 0 };
    const refusal = () =>
      joinCluster(folder, token, wish, createSystemClock()).then(
        () => 'joined',
        ({ message }: Error) => message,
      );
    const founded = await bootstrapCluster(folder, { ...wish, workersMayLead: true }, Date.now());
    expect(await refusal()).toMatch(/holds the node m2 already; it created its own cluster/);
    expect(await refusal()).not.toContain('bellwether agent');
    const member: MemberFile = {
      version: 1,
      state: 'member',
      name: 'm2',
      clusterId: founded.clusterId,
      epoch: 'e'.repeat(32),
      epochNumber: 1,
      parentEpoch: null,
      pastEpochs: [],
      certificate: null,
      bootstrap: true,
    };
    await folder.writeNode(member);
    expect(await refusal()).toContain('it created its own cluster');
    expect(await refusal()).toContain(`repair --as-new-node --force --data ${path}`);
    await folder.writeNode({ ...member, left: true });
    expect(await refusal()).toContain(`repair --as-new-node --data ${path}`);
    await folder.writeNode({ ...member, bootstrap: false });
    expect(await refusal()).toContain('start it with: bellwether agent');
  } finally {
    folder.release();
    rmSync(path, { recursive: true, force: true });
  }
});
