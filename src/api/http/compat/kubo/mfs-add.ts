/** kubo's `add --to-files`, which also puts each top-level entry of an upload into a name. */
import type { FastifyRequest } from 'fastify';
import { beyondName } from '#cluster/access/api.ts';
import { treeOf } from '#content/ipld/hash-only.ts';
import { callerOf, onlyNameOf } from '../../server/access.ts';
import type { Placing } from '../uploads.ts';
import type { KuboCall } from './command.ts';
import {
  checkedPath,
  edit,
  failure,
  isFolder,
  lookUp,
  type MfsDeps,
  relative,
  rootAt,
  rootOf,
  split,
  within,
} from './mfs.ts';
import { checkFree } from './mfs-changes.ts';

const option = 'to-files';

export const addsToFiles = ({ query }: FastifyRequest): boolean => option in (query as object);

/** Returns the path of an entry, or throws what kubo throws after it has stored the entry. */
async function placeOf(agent: MfsDeps, call: KuboCall, to: string, name: string, isFirst: boolean) {
  if (name === '') throw failure('cannot add unnamed files to MFS');
  const root = await rootOf(agent, call);
  const isInto = to.endsWith('/');
  const path = isInto ? to + name : to;
  const parent = `/${relative(split(path)[0])}`;
  const quoted = JSON.stringify(to);
  if (!isInto && !isFirst)
    throw failure(`MFS destination is a file: only one entry can be copied to ${quoted}`);
  const absent = isInto ? `directory ${quoted}` : `parent ${quoted} ${JSON.stringify(parent)}`;
  const folder = await lookUp(root, parent).catch(
    within(`MFS destination ${absent} does not exist`),
  );
  if (isInto && !isFolder(folder)) throw failure(`MFS destination ${quoted} is not a directory`);
  await checkFree(root, path).catch(within(`cannot put node in path ${JSON.stringify(path)}`));
  return path;
}

/** Undefined for an add without the option. */
export function placingOf(agent: MfsDeps, call: KuboCall): Placing | undefined {
  const { options, request } = call;
  const [given] = options.all(option);
  const isLimited = onlyNameOf(request) !== null;
  if (given === undefined && isLimited) throw beyondName(callerOf(request));
  if (given === undefined) return undefined;
  for (const other of ['only-hash', 'wrap-with-directory'])
    if (options.flag(other)) throw failure(`${other} and ${option} options are not compatible`);
  const to = checkedPath(given || '/');
  let count = 0;
  return async (name, entries, pin) => {
    const path = await placeOf(agent, call, to, name, count === 0).catch(within(option));
    count += 1;
    const put = { type: 'put', path: relative(path), parents: false, expectedCid: null } as const;
    if (isLimited) {
      // A pin would be outside its name, and might change someone else's.
      const root = await edit(agent, call, [{ ...put, content: { entries } }]);
      const { cid, load } = await lookUp(await rootAt(agent, root), path);
      return treeOf(cid, await load(cid), load);
    }
    const tree = await pin(entries);
    // The caller has just sent these bytes for this name, so nothing else becomes public.
    const content = { source: `${tree.cid}` };
    await edit(agent, call, [{ ...put, content }], { confirmPublic: true });
    return tree;
  };
}
