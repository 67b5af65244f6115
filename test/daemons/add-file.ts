/**
 * Adds a file made of `text` through a node, and returns its CID. It is not indexed, since its
 * search results would be further pins in kubo and ipfs-cluster.
 */
import type { Cluster } from '../e2e/cluster.ts';

export async function addFile(
  cluster: Pick<Cluster, 'node' | 'token'>,
  name: string,
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): Promise<string> {
  const { url } = cluster.node(name);
  const query = `name=${text}&min=${min}&max=${max}&index=false`;
  const response = await fetch(`${url}/v1/content?${query}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${cluster.token(name)}`,
      'content-type': 'application/octet-stream',
    },
    body: text.repeat(1000),
  });
  const answer = (await response.json()) as { cid: string };
  if (response.status !== 201) throw new Error(`${name}: ${JSON.stringify(answer)}`);
  return answer.cid;
}
