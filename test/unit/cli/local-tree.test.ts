/** Adding a folder whose files change between their listing and their turn. */
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../../src/cli/client/client.ts';
import { treeOf } from '../../../src/cli/local-tree.ts';
import { upload } from '../../../src/cli/upload.ts';
import { readTar } from '../../../src/http/tar-folder.ts';
import { readAll } from '../../conformance/content.ts';

/** What an agent gets of a folder with three files that is changed after it was listed. */
async function gotAfter(change: (file: (name: string) => string) => void) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-tree-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of ['a', 'b', 'c']) writeFileSync(join(dir, name), `file ${name}`);
  writeFileSync(join(dir, 'empty'), '');
  const tree = await treeOf(dir);
  change((name) => join(dir, name));

  const agent = createServer(async (request, response) => {
    const got: Record<string, string> = {};
    try {
      for await (const { path, content } of readTar(request))
        if (content !== null) got[path] = (await readAll(content)).toString();
      response.end(JSON.stringify(got));
    } catch (thrown) {
      response.destroy(thrown as Error);
    }
  }).listen(0, '127.0.0.1');
  await once(agent, 'listening');
  const { port } = agent.address() as AddressInfo;
  const client = createClient(`http://127.0.0.1:${port}`, null);
  onTestFinished(async () => {
    await client.close();
    agent.close();
  });
  return upload(client, dir, tree, {});
}

test('a file that grows meanwhile is added as long as it was', async () => {
  const got = await gotAfter((file) => {
    appendFileSync(file('b'), ' and more');
    appendFileSync(file('empty'), 'no more');
  });
  expect(got).toEqual({ a: 'file a', b: 'file b', c: 'file c', empty: '' });
});

test('one that shrinks or goes meanwhile ends the add, by its name', async () => {
  const shrunk = gotAfter((file) => truncateSync(file('b'), 2));
  await expect(shrunk).rejects.toThrow(/\/b became shorter .*: 2 of 6 bytes are left$/);
  const gone = gotAfter((file) => rmSync(file('c')));
  await expect(gone).rejects.toThrow(/^\/.*\/c can't be read: ENOENT/);
});
