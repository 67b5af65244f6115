import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { protobufFiles } from '../../../../../scripts/generate/protobuf.ts';

test('the codecs are current: node scripts/generate/protobuf.ts', async () => {
  const files = await protobufFiles();
  expect(files.size).toBe(4);
  for (const [path, text] of files) expect(readFileSync(path, 'utf8')).toBe(text);
});
