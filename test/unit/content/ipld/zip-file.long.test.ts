/** Python's zipfile reads the archives. */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { TarItem } from '#content/ipld/tar-folder.ts';
import { writeZip } from '#content/ipld/zip-file.ts';
import { scratchHome } from '../../cli/command-line.ts';

const zeros = Buffer.alloc(1024 * 1024);
const script = `
import json, sys, zipfile
archive = zipfile.ZipFile(sys.argv[1])
entries = archive.infolist()
last = [[e.filename, e.file_size, e.external_attr >> 16, e.date_time[0]] for e in entries[-3:]]
print(json.dumps({'count': len(entries), 'last': last, 'text': archive.read(entries[-1]).decode()}))
`;

async function* zerosOf(bytes: number): AsyncGenerator<Uint8Array> {
  for (let left = bytes; left > 0; left -= zeros.length) yield zeros;
}

/** Leaves holes in the file for the large entries. */
async function readBack(items: TarItem[]): Promise<unknown> {
  const path = join(scratchHome().home, 'a.zip');
  const file = openSync(path, 'w');
  const read = ({ bytes }: TarItem) => (bytes > 4 ? zerosOf(bytes) : Buffer.from('text'));
  let at = 0;
  for await (const chunk of writeZip(items, read, () => undefined)) {
    if (chunk !== zeros) writeSync(file, chunk, 0, chunk.length, at);
    at += chunk.length;
  }
  closeSync(file);
  return JSON.parse(execFileSync('python3', ['-c', script, path], { encoding: 'utf8' }));
}

test('a file and an offset beyond 4 GiB are read back, with modes, times and safe names', async () => {
  const attributes = { mode: 0o755, mtime: '1600000000' };
  const items: TarItem[] = [
    { path: 'ü', type: 'directory', bytes: 0 },
    { path: 'ü/large', type: 'file', bytes: 2 ** 32 },
    { path: 'ü/..\\run', type: 'file', bytes: 4, attributes },
  ];
  expect(await readBack(items)).toEqual({
    count: 3,
    text: 'text',
    last: [
      ['ü/', 0, 0o40755, 1980],
      ['ü/large', 2 ** 32, 0o100644, 1980],
      ['ü/.._run', 4, 0o100755, 2020],
    ],
  });
});

test('an archive has more than 65,535 entries, if there is room for their records', async () => {
  const items = Array.from(
    { length: 66_000 },
    (_, n): TarItem => ({ path: `${n}`, type: 'file', bytes: n === 65_999 ? 4 : 0 }),
  );
  expect(await readBack(items)).toMatchObject({ count: 66_000, text: 'text' });
  const refused = writeZip(
    items,
    () => zeros,
    () => expect.fail('no room'),
  );
  await expect(Array.fromAsync(refused)).rejects.toThrow('no room');
});
