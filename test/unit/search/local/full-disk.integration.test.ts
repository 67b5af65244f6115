/** The real index process, with a limit on the size of its files in place of a full disk. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLocalIndex } from '#search/local/local-index.ts';
import { idOf, putRow } from '#search/plan/rows.ts';
import { needs } from '../../../machine.ts';
import { createCatalogFile } from '../../../search-conformance/fixture.ts';
import { cidOf, pin } from '../../cluster/catalog/log-writer.ts';

function limitFilesOfIndexProcess(bytes: number | 'unlimited'): void {
  const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').trim();
  const pid = children
    .split(' ')
    .find((child) => readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('index-process'));
  execFileSync('prlimit', [`--pid=${pid}`, `--fsize=${bytes}:`]);
}

test('an index that cannot be written answers with what it has, and says why', async (context) => {
  needs('prlimit', context);
  const { dir, catalogPath, catalog, apply, packs } = createCatalogFile();
  const index = createLocalIndex({
    location: { dir: join(dir, 'search'), epoch: 'e', hasFiles: true },
    catalog: { appliedIndex: catalog.appliedIndex, readablePath: async () => catalogPath },
    readPack: packs.read,
    isKept: () => false,
    onFailure: () => undefined,
  });
  onTestFinished(index.stop);
  async function add(cid: string): Promise<void> {
    const text = { path: '', mediaType: 'text/plain', body: 'walrus' };
    apply(await packs.packed([pin(cid), putRow('text', idOf(cid, 0, 0), text)]));
    index.onRowsChanged(catalog.changedRows());
  }
  const search = () =>
    index.ask({ waitMs: 30_000, signal: context.signal }, (queries) =>
      queries.files({ words: 'walrus', mode: 'text', limit: 10, labels: [] }, null),
    );

  await add(cidOf(1));
  expect(await search()).toMatchObject({ missing: null, value: { hits: { length: 1 } } });
  limitFilesOfIndexProcess(40_000);
  await add(cidOf(2));
  expect(await search()).toMatchObject({
    behindMs: null,
    missing: expect.stringContaining('cannot be written'),
    value: { hits: [{ cid: cidOf(1) }] },
  });
  limitFilesOfIndexProcess('unlimited');
  expect(await search()).toMatchObject({ missing: null, value: { hits: { length: 2 } } });
});
