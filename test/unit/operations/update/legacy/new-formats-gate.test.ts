import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { rowFileOf } from '../../../../../src/content/stores/embedded/block-rows.ts';
import { createNewFormatsGate } from '../../../../../src/operations/update/legacy/new-formats-gate.ts';
import { writeState } from '../../../../../src/operations/update/state.ts';

/** The gate of node `a`. `versions` has the members, and null for one that has not been heard. */
function openGate(versions: Record<string, string | null>, { hasRows = false } = {}) {
  const path = mkdtempSync(join(tmpdir(), 'bellwether-gate-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  if (hasRows) {
    mkdirSync(dirname(rowFileOf(path)), { recursive: true });
    writeFileSync(rowFileOf(path), '');
  }
  const cluster = { versions, updating: null as string | null };
  const turn = () => cluster.updating && { node: cluster.updating, release: 'r', untilMs: 1 };
  const node = {
    self: 'a',
    directory: {
      configuration: () => ({ members: Object.keys(versions).map((peerId) => ({ peerId })) }),
      infoOf: (peer: string) => ({ version: versions[peer] }),
      isMember: (peer: string) => peer in versions,
      byName: (name: string) => (name in versions ? {} : null),
    },
    stores: { catalog: { query: async () => ({ value: { value: { turn: turn() } } }) } },
  } as unknown as Parameters<typeof createNewFormatsGate>[0];

  function setUpdatingFrom(from: string | null): Promise<void> {
    const release = { id: 'a'.repeat(40), version: '0.3.0' };
    const trial = { run: 'r', release, readyMs: 1, settleMs: 1, verdict: null, detail: '' };
    const owner = { pid: 1, started: '' };
    return writeState(path, {
      installed: { node: '', program: '', version: '0.1.0', stamp: '' },
      current: null,
      previous: null,
      superseded: null,
      last: null,
      attempt: from === null ? null : { ...trial, from, owner, child: null },
    });
  }
  return {
    cluster,
    setUpdatingFrom,
    isOpen: createNewFormatsGate(node, { path, contentDir: path }),
  };
}

test.each([
  ['a lone node', { a: null }, true],
  ['members of this release and later ones', { a: null, b: '0.3.0-dev', c: '0.10.0' }, true],
  ['a member of an older release', { a: null, b: '0.3.0', c: '0.1.0' }, false],
  ['a member that has not been heard', { a: null, b: null }, false],
  ['a node that does not know its members yet', {}, false],
])('rows with %s', async (_, versions, expected) => {
  expect(await openGate(versions).isOpen()).toBe(expected);
});

test('the trial of a member delays the first row, and only the first', async () => {
  const { cluster, isOpen } = openGate({ a: null, b: '0.3.0' });
  cluster.updating = 'b';
  expect(await isOpen()).toBe(false);
  cluster.updating = 'a removed member';
  expect(await isOpen()).toBe(true);
  cluster.updating = 'b';
  expect(await isOpen()).toBe(true);
});

test('a store with rows waits for nobody, but stops when an older release returns', async () => {
  const { cluster, isOpen } = openGate({ a: null, b: null }, { hasRows: true });
  expect(await isOpen()).toBe(true);
  cluster.versions.b = '0.1.0';
  expect(await isOpen()).toBe(false);
});

test.each([false, true])('its own trial keeps a node from rows (has some: %s)', async (hasRows) => {
  const { setUpdatingFrom, isOpen } = openGate({ a: null }, { hasRows });
  await setUpdatingFrom('0.1.0');
  expect(await isOpen()).toBe(false);
  await setUpdatingFrom(null);
  expect(await isOpen()).toBe(true);
});

test('an update from a release that reads rows changes nothing', async () => {
  const { setUpdatingFrom, isOpen } = openGate({ a: null }, { hasRows: true });
  await setUpdatingFrom('0.3.0');
  expect(await isOpen()).toBe(true);
});
