/** Files added on one node, and who holds verified copies of them by the word of another. */
import { randomBytes } from 'node:crypto';
import { type Cluster, getJson, until } from './cluster.ts';

interface Pin {
  readonly allocations: readonly string[];
  /** null, also of each copy: no leader told. */
  readonly verified: number | null;
  readonly copies: readonly { node: string; verified: boolean | null }[];
}

export const pinOf = (of: Cluster, name: string, cid: string, query = ''): Promise<Pin | null> =>
  getJson<Pin>(`${of.node(name).url}/v1/pins/${cid}${query}`);

export async function addFile(
  of: Cluster,
  name: string,
  min: number,
  max: number,
  bytes = 50_000,
  { wait }: { readonly wait?: boolean } = {},
): Promise<string> {
  const query = `name=file&min=${min}&max=${max}${wait === undefined ? '' : `&wait=${wait}`}`;
  const response = await fetch(`${of.node(name).url}/v1/content?${query}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${of.token(name)}`,
      'content-type': 'application/octet-stream',
    },
    // Text would bring the pins of its search results along.
    body: randomBytes(bytes),
  });
  const body = (await response.json()) as { cid?: string };
  if (body.cid === undefined) throw new Error(`not added: ${JSON.stringify(body)}`);
  return body.cid;
}

/** Names of the nodes with a verified copy. */
export const copiesOn = (pin: Pin | null): string[] =>
  (pin?.copies ?? []).flatMap(({ node, verified }) => (verified ? [node] : [])).sort();

/**
 * The nodes with verified copies, once they are as wanted: only copies of nodes whose reports come
 * count, and whoever has just begun to lead asks for all proofs anew.
 */
export const copiesWhere = (
  of: Cluster,
  cid: string,
  what: string,
  wanted: (on: readonly string[]) => boolean,
): Promise<string[]> =>
  until(
    `verified copies: ${what}`,
    async () => {
      const on = copiesOn(await pinOf(of, 'worker-1', cid));
      return wanted(on) ? on : null;
    },
    { deadlineMs: 60_000, seen: () => pinOf(of, 'worker-1', cid) },
  );
