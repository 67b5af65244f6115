/** Files that change between their listing and the end of their reading. */

import {
  appendFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from '#api/client/connect.ts';
import { localTreeOf } from '#cli/local-tree.ts';
import { upload } from '#cli/upload.ts';
import { token } from '../api/http/test-agent.ts';
import { commandLine } from './command-line.ts';

/** Adds `what`, and calls `change` with the path of `site/a.bin` once its first bytes are read. */
async function addWhile(what: string, change: (a: string, z: string) => void) {
  const { home, write, agent, url } = await commandLine();
  const a = write('site/a.bin', Buffer.alloc(600_000));
  const z = write('site/z.json', '{"version":1}');
  const client = connect({ url, token });
  const path = `${home}/${what}`;
  let reads = 0;
  const onBytes = (): void => {
    if (reads++ === 0) change(a, z);
  };
  const added = upload(client, path, await localTreeOf(path), { onBytes }).finally(client.close);
  const error = await added.then(
    () => null,
    (thrown: Error) => thrown.message.replace(home, ''),
  );
  return { error, stored: [...agent.stored.values()] };
}

const second = '{"version":22,"items":["a","b"]}';

test.each<[string, (z: string) => void, string]>([
  [
    'replaced',
    (z) => {
      writeFileSync(`${z}.new`, second);
      renameSync(`${z}.new`, z);
    },
    second,
  ],
  ['rewritten', (z) => writeFileSync(z, second), second],
  ['appended to', (z) => appendFileSync(z, '\n'), '{"version":1}\n'],
  ['cut', (z) => truncateSync(z, 2), '{"'],
])('a file that is %s before its turn is stored in its new version', async (_, change, text) => {
  const { error, stored } = await addWhile('site', (_a, z) => change(z));
  expect([error, stored[0]?.files.get('z.json')?.toString()]).toEqual([null, text]);
});

const changes: [string, (a: string) => void][] = [
  ['cut', (a) => truncateSync(a, 1000)],
  ['rewritten in place', (a) => writeFileSync(a, Buffer.alloc(600_000, 1), { flag: 'r+' })],
  ['appended to', (a) => appendFileSync(a, 'more')],
];
for (const what of ['site', 'site/a.bin'])
  test.each(changes)(`add ${what} fails by name if a file is %s while read`, async (_, change) => {
    const error = expect.stringMatching(/^\/site\/a.bin changed while it was read/);
    expect(await addWhile(what, change)).toEqual({ error, stored: [] });
  });

test('a file that is removed, or replaced by a link, ends the add by its name', async () => {
  const gone = await addWhile('site', (_a, z) => rmSync(z));
  expect(gone).toEqual({ error: "/site/z.json can't be read: no such file or folder", stored: [] });
  const linked = await addWhile('site', (a, z) => {
    rmSync(z);
    symlinkSync(a, z);
  });
  expect(linked.error).toMatch(/^\/site\/z.json can't be read/);
});
