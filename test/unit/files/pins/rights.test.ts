/** The operations on names and shares refuse a caller by themselves, without any API. */
import { expect, test } from 'vitest';
import type { Rights } from '#cluster/access/api.ts';
import { createTestAgent } from '../../api/http/test-agent.ts';

const agent = createTestAgent();
const { names, shares } = agent.pinset;
const change = { name: 'home', timeoutMs: 1000 };
const upload = { min: undefined, max: undefined, index: false, bytes: undefined };

const ofNames = {
  edit: (by: Rights) => names.edit(by, { name: 'other' }, [{ type: 'mkdir', path: 'a' }]),
  move: (by: Rights) => names.move(by, change, { version: undefined }),
  addVersion: (by: Rights) =>
    names.addVersion(by, change, { ...upload, car: ReadableStream.from([]) }),
  remove: (by: Rights) => names.remove(by, { ...change, confirmMany: false }),
  follow: (by: Rights) => names.follow(by, { ...change, source: '' }),
  unfollow: (by: Rights) => names.unfollow(by, change),
  generateKey: (by: Rights) => names.generateKey(by, change),
  publish: (by: Rights) => names.publish(by, { ...change, key: 'home', creates: true, value: '' }),
};
const ofKeys = {
  importKey: (by: Rights) => names.importKey(by, change, { file: Buffer.of(), replaces: false }),
  exportKey: (by: Rights) => names.exportKey(by, 'home', 1000),
  removeKey: (by: Rights) => names.removeKey(by, change),
  moveKey: (by: Rights) => names.moveKey(by, change, { to: 'other', replaces: false }),
};
const ofShares = {
  create: (by: Rights) => shares.create(by, { path: '@home', ttlMs: 1000, timeoutMs: 1000 }),
  remove: (by: Rights) => shares.remove(by, '0'.repeat(12), 1000),
};

test.each([
  ...Object.entries(ofNames).map(([name, run]) => [`names.${name}`, 'write', run] as const),
  ...Object.entries(ofKeys).map(([name, run]) => [`names.${name}`, 'admin', run] as const),
  ...Object.entries(ofShares).map(([name, run]) => [`shares.${name}`, 'write', run] as const),
])('%s needs the scope %s, and refuses a token for the name home', async (_, scope, run) => {
  const id = 'a'.repeat(12);
  await expect(run({ id, scope, only: 'home' })).rejects.toThrow('reaches only the files of @home');
  const lower = scope === 'admin' ? 'write' : 'read';
  await expect(run({ id, scope: lower, only: null })).rejects.toMatchObject({
    code: 'forbidden',
    members: { requiredScope: scope },
  });
  expect(agent.proposals).toEqual([]);
});

test('every other operation only reads, or is called by a member', () => {
  const others = (group: object, checked: object) =>
    Object.keys(group).filter((name) => !(name in checked));
  expect(others(shares, ofShares)).toEqual(['list']);
  expect(
    others(names, { ...ofNames, ...ofKeys })
      .sort()
      .join(' '),
  ).toBe(
    'diff history historyAt keys oldVersions publishedPath ruleConflict serveTurn stranded takeEdits turnOf withSettings',
  );
});
