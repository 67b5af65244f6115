/**
 * Reaches agents and their managed daemons as the user who owns their data folders. A test of what
 * others may do uses the plain `fetch`.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Agent } from 'undici';
import { credentialsFileIn } from '#daemons/private-access.ts';

interface Owned {
  readonly url: string;
  readonly data: string;
}

const nodes = new Map<string, Owned & { readonly token: () => string }>();

/** The result forgets the node, because its ports may serve something else later. */
export function own(node: Owned, token: () => string): () => void {
  const owned = { url: node.url, data: node.data, token };
  nodes.set(node.url, owned);
  return () => void (nodes.get(node.url) === owned && nodes.delete(node.url));
}

/** A node writes its token at its first start. */
function tokenAt(origin: string): string | null {
  try {
    return nodes.get(origin)?.token() ?? null;
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw thrown;
  }
}

/** `user:password` of the ipfs-cluster daemon with this folder, or null. */
export function credentialsIn(home: string): string | null {
  const file = credentialsFileIn(home);
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : null;
}

/** The same for the one that an owned node has started last at this URL. */
export function credentialsAt(url: string): string | null {
  const { hostname, port } = new URL(url);
  for (const { url: ofNode, data } of [...nodes.values()].reverse())
    for (const note of globSync(join(data, 'daemons/ipfs_cluster_*/process.json'))) {
      const { api, pinning } = JSON.parse(readFileSync(note, 'utf8') || '{}').ports ?? {};
      if (new URL(ofNode).hostname === hostname && [api, pinning].includes(Number(port)))
        return credentialsIn(join(note, '../home'));
    }
  return null;
}

export const basic = (credentials: string | null): string | null =>
  credentials && `Basic ${btoa(credentials)}`;

/** The flags with which `ipfs-cluster-ctl` reaches that daemon. */
export function ctlFlagsOf(url: string): string[] {
  const credentials = credentialsAt(url);
  const host = ['--host', `/ip4/127.0.0.1/tcp/${new URL(url).port}`];
  return credentials === null ? host : [...host, '--force-http', '--basic-auth', credentials];
}

function authorizationFor(url: string, { method = 'GET' }: RequestInit): string | null {
  const { origin } = new URL(url);
  if (!nodes.has(origin)) return basic(credentialsAt(url));
  const token = ['GET', 'HEAD'].includes(method) ? tokenAt(origin) : null;
  return token && `Bearer ${token}`;
}

/**
 * `fetch`, which also takes the URL of a daemon's socket. A request that has no credentials gets
 * those of its daemon, or its agent's token if it only reads.
 */
export async function fetchAsOwner(target: string | URL, init: RequestInit = {}) {
  const url = `${target}`;
  const [, socketPath, path] = /^unix:(.+?\.sock)(.*)$/s.exec(url) ?? [];
  if (socketPath !== undefined) {
    const dispatcher = new Agent({ connect: { socketPath }, pipelining: 0 });
    return fetch(`http://localhost${path}`, { ...init, dispatcher } as RequestInit);
  }
  const headers = new Headers(init.headers);
  const authorization = headers.get('authorization') ?? authorizationFor(url, init);
  if (authorization !== null) headers.set('authorization', authorization);
  return fetch(url, { ...init, headers });
}
