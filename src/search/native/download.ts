/**
 * Takes one binary out of a package's tarball in an npm registry. The download ends with that
 * binary: the tarball holds all platforms, and those of Linux come first.
 */
import { pipeline, type Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import tar from 'tar-stream';
import { errorText } from '#base/error.ts';
import { withHttpClient } from '#base/system/http-client.ts';
import type { Registry } from './npm-settings.ts';
import type { Binary, NativePart } from './pins.ts';

const downloadMsMax = 240_000;
const silenceMsMax = 30_000;

async function entryOf(tarball: Readable, path: string, bytes: number): Promise<Buffer> {
  const entries = tar.extract();
  // tar-stream is typed for streamx, but works with Node's streams. The loop gets every error.
  pipeline(tarball, createGunzip(), entries as unknown as NodeJS.WritableStream, () => undefined);
  for await (const entry of entries) {
    const { name, size } = entry.header;
    if (name !== path) {
      entry.resume();
      continue;
    }
    if (size !== bytes) throw new Error(`it has ${size} bytes instead of ${bytes}`);
    const content = Buffer.alloc(bytes);
    let filled = 0;
    for await (const chunk of entry) filled += (chunk as Buffer).copy(content, filled);
    return content;
  }
  throw new Error('the tarball does not hold it');
}

/** The caller checks the hash. */
export async function downloadBinary(
  registry: Registry,
  part: NativePart,
  { name, bytes }: Binary,
): Promise<Buffer> {
  const url = `${registry.url}${part.package}/-/${part.package}-${part.version}.tgz`;
  try {
    const options = { ...registry.http, redirectsMax: 5, silenceMsMax };
    return await withHttpClient(options, async (http) => {
      const { statusCode, body } = await http.request(url, {
        method: 'GET',
        headers: registry.headers,
        signal: AbortSignal.timeout(downloadMsMax),
      });
      if (statusCode === 200) return entryOf(body, `package/${part.folder}/${name}`, bytes);
      await body.dump();
      throw new Error(`HTTP ${statusCode}`);
    });
  } catch (cause) {
    throw new Error(`${name} cannot be fetched from ${url}: ${errorText(cause)}`, { cause });
  }
}
