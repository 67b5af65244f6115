/** Resolves the paths that kubo's commands take, under /ipfs/ and under /ipns/. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import { blockLoader } from '#files/pins/references.ts';
import type { Agent } from '../../agent.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;
type Pinset = Agent['pinset'];

const ipnsPrefix = /^(\/ipns\/|ipns:\/\/)/;

/** The prefix of `given` may be missing. */
export async function resolveIpns({ names }: Pinset, given: string): Promise<string> {
  const [name = '', ...below] = given.replace(ipnsPrefix, '').split('/');
  const path = await names.publishedPath(name);
  if (path !== null) return [path, ...below].join('/');
  throw new AgentError('not-found', 'could not resolve name: this cluster has not published it');
}

export const immutablePath = async (pinset: Pinset, path: string): Promise<string> =>
  ipnsPrefix.test(path) ? resolveIpns(pinset, path) : path;

export async function immutablePaths(pinset: Pinset, paths: readonly string[]): Promise<string[]> {
  const resolved: string[] = [];
  for (const path of paths) resolved.push(await immutablePath(pinset, path));
  return resolved;
}

interface Start {
  /** In the version that the client gave. */
  readonly root: CID;
  readonly names: readonly string[];
  readonly load: BlockLoader;
}

export async function startOf(agent: Deps, path: string): Promise<Start> {
  const { cid, spelling, names } = cidReferenceOf(await immutablePath(agent.pinset, path));
  const parsed = parseCid(cid, 'cid');
  const root = spelling.startsWith('Qm') ? parsed.toV0() : parsed;
  return { root, names, load: blockLoader(agent, root) };
}

export async function targetOf(
  agent: Deps,
  path: string,
): Promise<{ cid: CID; load: BlockLoader }> {
  const { root, names, load } = await startOf(agent, path);
  return { cid: await resolvePath(root, names, load), load };
}

/** The last name in the path, or else its CID or key as the client wrote it. */
export function lastNameOf(path: string): string {
  if (ipnsPrefix.test(path)) return path.split('/').findLast(Boolean) ?? '';
  const { spelling, names } = cidReferenceOf(path);
  return names.at(-1) ?? spelling;
}
