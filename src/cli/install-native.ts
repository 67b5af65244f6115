/**
 * The entry point that `scripts/postinstall.mjs` runs with a platform such as `linux-arm64`. It
 * leaves exactly that platform's native binaries beside the bundle.
 */
import { rm } from 'node:fs/promises';
import { errorText } from '#base/error.ts';
import { complete } from '#search/native/binaries.ts';
import { packagedFolder } from '#search/native/load.ts';
import { allParts, onnxruntimeParts, usearchParts } from '#search/native/pins.ts';

const { argv, env } = process;
const platform = argv[2] ?? '';
const wanted = [onnxruntimeParts[platform], usearchParts[platform]];
const sources = { folders: [], registry: env.BELLWETHER_INDEX_REGISTRY || null, env };

for (const part of allParts) {
  const folder = packagedFolder(part);
  try {
    if (wanted.includes(part)) await complete(folder, part, sources);
    else await rm(folder, { recursive: true, force: true });
  } catch (thrown) {
    process.stderr.write(`bellwether: ${errorText(thrown)}\n`);
    process.exitCode = 1;
  }
}
