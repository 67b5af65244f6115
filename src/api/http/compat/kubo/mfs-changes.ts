/**
 * The `files` commands of kubo's RPC that change a name. Each looks at the current version to
 * answer as kubo would, and then makes one edit, which checks its own conditions again.
 */
import { posix } from 'node:path';
import { asAgentError } from '#base/error.ts';
import type { FileChange } from '#files/names/edits.ts';
import type { OptionRules } from '../options.ts';
import { jsonHeaders } from '../streams.ts';
import { type KuboCall, one, type RpcCommand, some, two } from './command.ts';
import {
  checkedPath,
  checkMkdir,
  childAt,
  contentNode,
  edit,
  failure,
  find,
  isContentPath,
  isFolder,
  lookUp,
  lookUpFolder,
  type MfsDeps,
  type MfsNode,
  missing,
  relative,
  rootOf,
  split,
  taken,
  within,
} from './mfs.ts';
import { createWrite } from './mfs-write.ts';

/** An edit builds its nodes as `sync` does. aioipfs sends `raw-leaves=false` unasked. */
const formatRules: OptionRules = {
  known: ['parents'],
  fixed: { 'cid-version': ['1'], hash: ['sha2-256'], 'raw-leaves': ['true', 'false'] },
  short: { p: 'parents', 'cid-ver': 'cid-version' },
};

async function mkdir(agent: MfsDeps, call: KuboCall): Promise<void> {
  const path = checkedPath(call.args.join());
  const parents = call.options.flag('parents');
  if (await checkMkdir(await rootOf(agent, call), path, parents)) return;
  await edit(agent, call, [{ type: 'mkdir', path: relative(path), parents }]);
}

/** Throws unless a new entry can be made at the path. */
export async function checkFree(root: MfsNode, path: string): Promise<void> {
  const [folder, name] = split(path);
  if (name === '') throw failure('cannot create file with empty name');
  if ((await childAt(await lookUpFolder(root, folder), name)) !== null) throw taken();
}

/** The file that `cp --force` replaces. */
async function replacedAt(root: MfsNode, path: string): Promise<MfsNode | null> {
  const [folder, name] = split(path);
  const parent = await find(root, folder);
  if (parent === null) return null;
  if (!isFolder(parent)) throw failure(`not a directory: ${folder}`);
  const old = await childAt(parent, name);
  if (isFolder(old)) throw failure(`not a file: ${path}`);
  return old;
}

async function cp(agent: MfsDeps, call: KuboCall): Promise<void> {
  const { args, options } = call;
  const [givenFrom = '', givenTo = ''] = args;
  const isContent = isContentPath(call, givenFrom);
  const from = (isContent ? givenFrom : checkedPath(givenFrom)).replace(/\/+$/, '');
  const to = checkedPath(givenTo.endsWith('/') ? givenTo + posix.basename(from) : givenTo);
  const root = await rootOf(agent, call);
  const node = await (isContent ? contentNode(agent, from) : lookUp(root, from)).catch(
    within(`cp: cannot get node from path ${from}`),
  );
  if (node.entry.type === 'object')
    throw failure('cp: source must be a valid UnixFS (dag-pb or raw codec)');
  const parents = options.flag('parents');
  const makesFolder = parents && !(await checkMkdir(root, split(to)[0], true));
  const old = options.flag('force')
    ? await replacedAt(root, to).catch(within('cp: cannot unlink existing file'))
    : null;
  if (old === null && !makesFolder)
    await checkFree(root, to).catch(within(`cp: cannot put node in path ${to}`));
  const path = relative(to);
  const removal: FileChange[] = old === null ? [] : [{ type: 'remove', path }];
  const content = { source: `${node.cid}`, isOwn: !isContent };
  const isEmpty =
    node.entry.type === 'directory' && from === '' && node.entry.node.Links.length === 0;
  // A name that does not exist yet has no root to link.
  const copy: FileChange = isEmpty
    ? { type: 'mkdir', path, parents }
    : { type: 'put', path, parents, expectedCid: null, content };
  await edit(agent, call, [...removal, copy]);
}

async function mv(agent: MfsDeps, call: KuboCall): Promise<void> {
  const [from = '', given = ''] = call.args.map(checkedPath);
  const [fromFolder, name] = split(from);
  const to = given.endsWith('/') ? given + name : given;
  const [toFolder, toName] = split(to);
  const root = await rootOf(agent, call);
  const parent = await lookUpFolder(root, toFolder);
  const node = await childAt(await lookUpFolder(root, fromFolder), name);
  if (node === null) throw missing();
  if (from === to && !isFolder(node)) return;
  const old = await childAt(parent, toName);
  if (old !== null && isFolder(old) && (await childAt(old, name)) !== null) throw taken();
  await edit(agent, call, [
    { type: 'move', from: relative(from), to: relative(to), parents: false },
  ]);
}

async function remove(agent: MfsDeps, call: KuboCall, path: string): Promise<void> {
  const isForced = call.options.flag('force');
  const recursive = isForced || call.options.flag('recursive');
  if (path === '/') throw failure('cannot delete root');
  const [folder, name] = split(`/${relative(path)}`);
  const parent = await find(await rootOf(agent, call), folder);
  if (parent !== null && !isFolder(parent))
    throw failure("expected *mfs.Directory, didn't get it. This is likely a race condition");
  const node = parent && (await childAt(parent, name));
  if (node === null && isForced) return;
  if (node === null) throw missing();
  if (isFolder(node) && !recursive)
    throw failure('path is a directory, use -r to remove directories');
  const removal: FileChange = { type: 'remove', path: relative(path), recursive };
  await edit(agent, call, [removal]).catch((thrown: unknown) => {
    if (asAgentError(thrown).code !== 'not-found') throw thrown;
    // Another command has removed it since the lookup.
    if (!isForced) throw missing();
  });
}

/** These concern one path. Any other failure ends the command with an error status. */
const pathFaults = ['bad-request', 'not-found'];

/** kubo goes on after a path that fails. It lists the failures, and reports them in a trailer. */
async function rm(agent: MfsDeps, call: KuboCall) {
  const { reply } = call;
  const failures: string[] = [];
  for (const given of call.args) {
    let context = `${given} is not a valid path`;
    try {
      context = checkedPath(given);
      await remove(agent, call, context);
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      if (!pathFaults.includes(code)) throw thrown;
      failures.push(`${JSON.stringify(`${context}: ${message}`)}\n`);
    }
  }
  if (failures.length > 0) reply.trailer('x-stream-error', async () => "can't remove some files");
  return reply.headers({ ...jsonHeaders, 'x-chunked-output': 1 }).send(failures.join(''));
}

const answeringNothing =
  (change: (call: KuboCall) => Promise<void>) =>
  async (call: KuboCall): Promise<unknown> => {
    await change(call);
    return call.reply.headers(jsonHeaders).send('');
  };

export const mfsChangeCommands = (agent: MfsDeps): RpcCommand[] => [
  {
    name: 'files/write',
    kind: 'upload',
    args: one,
    options: [
      formatRules,
      {
        known: ['offset', 'create', 'truncate', 'count', 'length'],
        short: { o: 'offset', e: 'create', t: 'truncate', n: 'count' },
      },
    ],
    run: answeringNothing(createWrite(agent)),
  },
  {
    name: 'files/mkdir',
    kind: 'write',
    args: one,
    options: [formatRules],
    run: answeringNothing((call) => mkdir(agent, call)),
  },
  {
    name: 'files/cp',
    kind: 'write',
    args: two,
    options: [formatRules, { known: ['force'] }],
    run: answeringNothing((call) => cp(agent, call)),
  },
  { name: 'files/mv', kind: 'write', args: two, run: answeringNothing((call) => mv(agent, call)) },
  {
    name: 'files/rm',
    kind: 'write',
    args: some,
    options: [{ known: ['recursive', 'force'], short: { r: 'recursive' } }],
    run: (call) => rm(agent, call),
  },
];
