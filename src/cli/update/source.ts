/** The sources of releases. Each names its release cheaply, and delivers it as an npm tarball. */
import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { readdir, writeFile } from 'node:fs/promises';
import { getPriority, setPriority } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { errorText } from '#base/error.ts';
import { createHttpClient, type HttpClient } from '#base/system/http-client.ts';
import { releaseIdPattern } from '#base/system/release.ts';
import type { UpdateSource } from '#cluster/config/update-schema.ts';
import { createBudget, gibibyte, needRoom } from '#fleet/operations/update/disk-budget.ts';
import { git, npm } from './tools.ts';

const askMsMax = 60_000;
const fetchMsMax = 15 * 60_000;
/** A build yields to the agent, but still finishes on a busy machine. */
const niceness = 5;

/** These protocols prove neither the server nor the data. `TRANSPORT::` may come before them. */
const unauthenticated = /^(\w+::)?(http|git|ftp):\/\//i;

export interface Offer {
  readonly id: string;
  /** Fetches the release into an empty folder, and returns the path of its tarball. */
  fetch(work: string): Promise<string>;
}

/** The URL's user and password go in a header. */
async function download(http: HttpClient, address: string): Promise<AsyncIterable<Uint8Array>> {
  const { origin, pathname, search, username, password } = new URL(address);
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64');
  const { statusCode, body } = await http.request(`${origin}${pathname}${search}`, {
    method: 'GET',
    headers: username === '' ? {} : { authorization: `Basic ${login}` },
    signal: AbortSignal.timeout(fetchMsMax),
  });
  if (statusCode === 200) return body;
  await body.dump();
  throw new Error(`the server answers HTTP ${statusCode}`);
}

function openFile(path: string): AsyncIterable<Uint8Array> {
  // Opening a pipe would wait for ever.
  if (!statSync(path).isFile()) throw new Error('it is not a regular file');
  return createReadStream(path);
}

function fileOffer(file: string, sha256: string): Offer {
  const id = sha256.toLowerCase();
  return {
    id,
    fetch: async (work) => {
      // A local file is copied too, so that the bytes that were checked are those unpacked.
      const tarball = join(work, 'release.tgz');
      const limited = await createBudget(work, 'the release file', gibibyte);
      const http = createHttpClient({ redirectsMax: 5, silenceMsMax: askMsMax });
      try {
        const path = /^file:/i.test(file) ? fileURLToPath(file) : file;
        const bytes = path.startsWith('/') ? openFile(path) : await download(http, file);
        await writeFile(tarball, limited(bytes));
      } catch (cause) {
        throw new Error(`${file} can't be fetched: ${errorText(cause)}`, { cause });
      } finally {
        await http.close();
      }
      const hash = createHash('sha256');
      for await (const chunk of createReadStream(tarball)) hash.update(chunk);
      const found = hash.digest('hex');
      if (found === id) return tarball;
      throw new Error(`wrong checksum: ${file} has SHA-256 ${found}; update.source says ${id}`);
    },
  };
}

/** The full name of a ref and its commit. As in git, a tag comes before a branch. */
async function lookUp(url: string, ref: string): Promise<{ name: string; id: string }> {
  if (releaseIdPattern.test(ref.toLowerCase())) return { name: ref, id: ref.toLowerCase() };
  if (unauthenticated.test(url))
    throw new Error(
      `update.source: anybody on the path can change what '${ref}' is at such a URL; ` +
        'use https or ssh, or give a full commit id',
    );
  const listed = await git(['ls-remote', '--', url, ref, `${ref}^{}`], askMsMax);
  const lines = listed.split('\n').map((line) => line.split('\t'));
  const idOf = (name: string) => lines.find(([, found]) => found === name)?.[0];
  for (const name of [ref, `refs/tags/${ref}`, `refs/heads/${ref}`]) {
    const id = idOf(`${name}^{}`) ?? idOf(name);
    if (id !== undefined && releaseIdPattern.test(id)) return { name, id };
  }
  throw new Error(`${url} has no branch or tag '${ref}'; a commit needs its full id`);
}

async function gitOffer(url: string, ref: string): Promise<Offer> {
  const { name, id } = await lookUp(url, ref);
  return {
    id,
    fetch: async (work) => {
      await needRoom(work, 'a build, which needs 2 GiB', 2 * gibibyte);
      const clone = join(work, 'clone');
      const inClone = (...args: string[]) => git(['-C', clone, ...args], fetchMsMax);
      const format = `--object-format=${id.length === 40 ? 'sha1' : 'sha256'}`;
      await git(['init', '--quiet', format, clone], askMsMax);
      // A plain web server can't serve a shallow clone.
      await inClone('fetch', '--quiet', '--depth=1', '--', url, name).catch((thrown: unknown) => {
        if (!errorText(thrown).includes('shallow')) throw thrown;
        return inClone('fetch', '--quiet', '--', url, name);
      });
      await inClone('checkout', '--quiet', '--detach', id);
      if (getPriority() < niceness) setPriority(niceness);
      await npm(['pack', clone, '--pack-destination', work], work);
      const tarball = (await readdir(work)).find((file) => file.endsWith('.tgz'));
      if (tarball === undefined) throw new Error('npm pack made no tarball');
      return join(work, tarball);
    },
  };
}

export async function offerOf(source: UpdateSource): Promise<Offer> {
  const { git: url, ref = '', file = '', sha256 = '' } = source;
  return url === undefined ? fileOffer(file, sha256) : gitOffer(url.replace(/^git\+/, ''), ref);
}
