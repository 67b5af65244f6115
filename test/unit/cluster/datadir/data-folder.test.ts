import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { AgentError } from '#base/error.ts';
import { certifiedAs, openDataFolder } from '#cluster/datadir/data-folder.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'bellwether-folder-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const member = {
  version: 1 as const,
  state: 'member' as const,
  name: 'a',
  clusterId: '0'.repeat(32),
  epoch: '1'.repeat(32),
  epochNumber: 1,
  parentEpoch: null,
  pastEpochs: [],
  certificate: null,
  bootstrap: false,
};

function refusal(run: () => unknown): AgentError {
  try {
    run();
  } catch (error) {
    return error as AgentError;
  }
  throw new Error('it was accepted');
}

describe('data folder', () => {
  test('the token is made once, readable by its owner only', () => {
    const first = openDataFolder(dir);
    expect(first.token).toMatch(/^[0-9a-f]{64}$/);
    expect(statSync(join(dir, 'http.token')).mode & 0o777).toBe(0o600);
    first.release();
    const second = openDataFolder(dir);
    expect(second.token).toBe(first.token);
    second.release();
  });

  test('a second agent is refused until the first lets go', () => {
    const first = openDataFolder(dir);
    expect(refusal(() => openDataFolder(dir)).code).toBe('already-running');
    first.release();
    openDataFolder(dir).release();
  });

  test('a folder that belongs to another user is named, with the reason', () => {
    const isRoot = process.geteuid?.() === 0;
    chmodSync(dir, 0o555);
    if (isRoot) process.seteuid?.(65534);
    try {
      const { message } = refusal(() => openDataFolder(dir));
      expect(message).toContain(`the data folder ${dir} can't be used: permission denied`);
    } finally {
      if (isRoot) process.seteuid?.(0);
      chmodSync(dir, 0o700);
    }
  });

  test('a lock that fails for another reason accuses no other agent', () => {
    writeFileSync(join(dir, 'lock.sqlite'), 'no database'.repeat(100));
    const { code, message } = refusal(() => openDataFolder(dir));
    expect([code, message]).toEqual([
      'internal',
      `the data folder ${dir} can't be locked: file is not a database`,
    ]);
  });

  test("the node's identity survives a reopening", async () => {
    const first = openDataFolder(dir);
    expect(first.node()).toBeNull();
    await first.writeNode(member);
    first.release();
    mkdirSync(join(dir, 'log'));
    writeFileSync(join(dir, 'identity.key'), 'key');
    const second = openDataFolder(dir);
    expect(second.node()).toEqual(member);
    second.release();
  });

  test('a folder that has joined a cluster is known by it, until it has left', async () => {
    const folder = openDataFolder(dir);
    const known = () => certifiedAs(dir, member.clusterId);
    expect(known()).toBeNull();
    await folder.writeNode({ version: 1, state: 'joining', name: 'a', zone: null });
    expect(known()).toBeNull();
    await folder.writeNode(member);
    expect([known(), certifiedAs(dir, 'f'.repeat(32))]).toEqual(['a', null]);
    await folder.writeNode({ ...member, left: true });
    expect(known()).toBeNull();
    folder.release();
  });

  test('two writes at once are made one after the other, the later from the earlier', async () => {
    const folder = openDataFolder(dir);
    const next = { ...member, name: 'b' };
    await Promise.all([
      folder.writeNode(member),
      folder.changeMember((file) => ({ ...file, name: 'b' })),
      folder.changeMember(() => null),
    ]);
    expect(folder.node()).toEqual(next);
    folder.release();
    expect(JSON.parse(readFileSync(join(dir, 'node.json'), 'utf8'))).toEqual({
      ...next,
      crc32: expect.any(Number),
    });
  });

  test('a failed write is reported, and the next one is made', async () => {
    const folder = openDataFolder(dir);
    await folder.writeNode(member);
    const failing = folder.changeMember(() => {
      throw new Error('no');
    });
    const fine = folder.changeMember((file) => ({ ...file, left: true }));
    await expect(failing).rejects.toThrow('no');
    await fine;
    expect(folder.node()).toEqual({ ...member, left: true });
    folder.release();
  });

  test.each([
    ['a key and a log without node.json', { key: true, log: true, node: null }],
    ['a log without node.json', { key: false, log: true, node: null }],
    ['a member without its log', { key: true, log: false, node: member }],
    ['a member without its key', { key: false, log: true, node: member }],
  ])('%s is refused as damage', (_, { key, log, node }) => {
    if (key) writeFileSync(join(dir, 'identity.key'), 'key');
    if (log) mkdirSync(join(dir, 'log'));
    if (node !== null) writeFileSync(join(dir, 'node.json'), JSON.stringify(node));
    const error = refusal(() => openDataFolder(dir));
    expect(error.code).toBe('damaged');
    // An old copy would vote again, and lack what it has acknowledged.
    expect(error.message).toMatch(
      /forget the node in the cluster, then join again .* never start an older copy/,
    );
    // The lock is free again.
    expect(refusal(() => openDataFolder(dir)).code).toBe('damaged');
  });

  test.each(['{', '{"version":1}', '{"version":1,"state":"member","name":"a"}'])(
    'node.json %s is refused by name',
    (text) => {
      writeFileSync(join(dir, 'node.json'), text);
      expect(refusal(() => openDataFolder(dir)).message).toContain('node.json');
    },
  );
});
