/** An npm registry on loopback that answers every request with one tarball. */
import type { IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import tar from 'tar-stream';
import { onTestFinished } from 'vitest';
import { serve } from './http-server.ts';

/** `files` are by their path in the package. */
export async function tarballOf(files: Readonly<Record<string, Buffer>>): Promise<Buffer> {
  const pack = tar.pack();
  for (const [path, content] of Object.entries(files))
    pack.entry({ name: `package/${path}` }, content);
  pack.finalize();
  return gzipSync(await buffer(pack as AsyncIterable<Buffer>), { level: 0 });
}

/** Runs for the rest of the test. While `tarball` is null, it answers 404. */
export async function serveRegistry(tarball: Buffer | null) {
  const registry = { url: '', tarball, requests: [] as IncomingMessage[] };
  const server = await serve((request, response) => {
    registry.requests.push(request);
    response.writeHead(registry.tarball === null ? 404 : 200).end(registry.tarball);
  });
  onTestFinished(server.close);
  registry.url = server.url;
  return registry;
}
