/**
 * A name as kubo's mutable file system (MFS) sees it. Paths are read as kubo reads them, and a
 * lookup fails in kubo's words, because clients compare those.
 */
import { posix } from 'node:path';
import type { CID } from 'multiformats/cid';
import { AgentError, asAgentError } from '#base/error.ts';
import { parseDuration } from '#base/units.ts';
import { beyondName } from '#cluster/access/api.ts';
import type { BlockLoader } from '#content/ipld/car-file.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { readNames } from '#content/ipld/entry-path.ts';
import { type Entry, loadEntry, resolvePath } from '#content/ipld/resolve-path.ts';
import { importFolderNode } from '#content/ipld/unixfs-import.ts';
import type { FileChange, NameEdit } from '#files/names/edits.ts';
import { localRead } from '#files/pins/api.ts';
import { blockLoader } from '#files/pins/references.ts';
import type { Agent } from '../../agent.ts';
import { callerOf, onlyNameOf } from '../../server/access.ts';
import { noteSubjects } from '../../server/audit-trail.ts';
import { timeoutMsMax } from '../../server/fields.ts';
import { whenGone } from '../../server/request-body.ts';
import type { Exchange } from '../../server/route.ts';
import type { KuboCall } from './command.ts';
import { targetOf } from './paths.ts';

export type MfsDeps = Pick<Agent, 'reads' | 'pinset' | 'query' | 'confirm'>;

export const mfsName = 'mfs';

export interface MfsNode {
  readonly cid: CID;
  readonly entry: Entry;
  readonly load: BlockLoader;
}

export const failure = (text: string): AgentError => new AgentError('bad-request', text);
export const missing = (): AgentError => new AgentError('not-found', 'file does not exist');
export const taken = (): AgentError =>
  new AgentError('conflict', 'directory already has entry by that name');

/** A handler of rejections that puts kubo's context before the message. */
export const within =
  (context: string) =>
  (thrown: unknown): never => {
    const { code, message } = asAgentError(thrown);
    throw new AgentError(code, `${context}: ${message}`, { cause: thrown });
  };

/** The path as our edits take it. */
export const relative = (path: string): string => path.replace(/^\/|\/$/g, '');

/** Keeps a final slash. Unlike kubo, it refuses `..`. */
export function checkedPath(given: string): string {
  if (given === '') throw failure('paths must not be empty');
  if (!given.startsWith('/')) throw failure('paths must start with a leading slash');
  if (given.split('/').includes('..')) throw failure('paths must not contain ..');
  const path = posix.normalize(given);
  readNames(relative(path));
  return path;
}

/** The folder with its final slash, and the name, which is empty after a final slash. */
export function split(path: string): [folder: string, name: string] {
  const at = path.lastIndexOf('/') + 1;
  return [path.slice(0, at), path.slice(at)];
}

export const isFolder = (node: MfsNode | null): boolean => node?.entry.type === 'directory';

const nodeOf = async (cid: CID, load: BlockLoader): Promise<MfsNode> => ({
  cid,
  load,
  entry: await loadEntry(cid, load),
});

export async function childAt(folder: MfsNode, name: string): Promise<MfsNode | null> {
  if (name === '') return null;
  const { cid, load } = folder;
  // A block that cannot be loaded must not pass for a missing entry.
  let loadFailure: unknown = null;
  const noting: BlockLoader = (block) =>
    load(block).catch((thrown: unknown) => {
      loadFailure = thrown;
      throw thrown;
    });
  const child = await resolvePath(cid, [name], noting).catch((thrown: unknown) => {
    if (loadFailure !== null || asAgentError(thrown).code !== 'not-found')
      throw loadFailure ?? thrown;
    return null;
  });
  return child && nodeOf(child, load);
}

/** null if an entry on the path is missing. */
export async function find(root: MfsNode, path: string): Promise<MfsNode | null> {
  const names = readNames(relative(path));
  let node: MfsNode | null = root;
  for (const [at, name] of names.entries()) {
    if (!isFolder(node))
      throw failure(`cannot access ${names.slice(0, at + 1).join('/')}: Not a directory`);
    node = await childAt(node, name);
    if (node === null) return null;
  }
  return node;
}

export async function lookUp(root: MfsNode, path: string): Promise<MfsNode> {
  const node = await find(root, path);
  if (node === null) throw missing();
  return node;
}

export async function lookUpFolder(root: MfsNode, path: string): Promise<MfsNode> {
  const node = await lookUp(root, path);
  if (!isFolder(node)) throw failure(`${path} is not a directory`);
  return node;
}

/** Throws what kubo's `mkdir` would, and returns whether the folder exists. */
export async function checkMkdir(root: MfsNode, path: string, parents: boolean): Promise<boolean> {
  const names = readNames(relative(path));
  if (names.length === 0 && !parents) throw failure("cannot create directory '/': Already exists");
  let folder = root;
  for (const [at, name] of names.entries()) {
    const node = await childAt(folder, name);
    const isLast = at === names.length - 1;
    if (node === null && (parents || isLast)) return false;
    if (node === null) throw missing();
    if (isLast && !(parents && isFolder(node)))
      throw new AgentError('conflict', 'file already exists');
    if (!isFolder(node)) throw failure(`${names.slice(0, at).join('/')} was not a directory`);
    folder = node;
  }
  return true;
}

async function emptyFolder(): Promise<MfsNode> {
  let block: Uint8Array = new Uint8Array();
  const keep = async (_cid: CID, bytes: Uint8Array): Promise<void> => {
    block = bytes;
  };
  const { cid } = await importFolderNode(keep, new Map());
  return nodeOf(cid, async () => block);
}

export function rootAt(agent: Pick<MfsDeps, 'reads'>, text: string): Promise<MfsNode> {
  const cid = parseCid(text, 'cid');
  return nodeOf(cid, blockLoader(agent, cid));
}

export const nameOf = ({ request }: Exchange): string => onlyNameOf(request) ?? mfsName;

/** It has every edit that any node has acknowledged. A name that is missing is an empty folder. */
export async function rootOf(agent: MfsDeps, exchange: Exchange): Promise<MfsNode> {
  await agent.confirm('required');
  const { value } = await agent.query('names.get', { name: nameOf(exchange) }, localRead);
  return value === null ? emptyFolder() : rootAt(agent, value.versions[0].cid);
}

/** kubo's option `timeout` can shorten an edit's time limit. With 0, the default limit applies. */
function timeoutMsOf({ options }: KuboCall): number | undefined {
  const asked = parseDuration(options.text('timeout') ?? '');
  return asked ? Math.min(asked, timeoutMsMax) : undefined;
}

/** Resolves with the CID of the new root. */
export async function edit(
  { pinset }: Pick<MfsDeps, 'pinset'>,
  exchange: KuboCall,
  changes: readonly FileChange[],
  how: Pick<NameEdit, 'confirmPublic'> = {},
): Promise<string> {
  const name = nameOf(exchange);
  const signal = whenGone(exchange.reply);
  const caller = callerOf(exchange.request);
  const timeoutMs = timeoutMsOf(exchange);
  const { cid } = await pinset.names.edit(caller, { ...how, name, timeoutMs, signal }, changes);
  noteSubjects(exchange.request, [cid]);
  return cid;
}

/** Whether the text names content by its CID. A token for one name may not do that. */
export function isContentPath({ request }: Exchange, text: string): boolean {
  const isContent = /^(\/ip[fn]s\/|ip[fn]s:\/\/)\w{8}/.test(text);
  if (isContent && onlyNameOf(request) !== null) throw beyondName(callerOf(request));
  return isContent;
}

export async function contentNode(agent: MfsDeps, path: string): Promise<MfsNode> {
  const { cid, load } = await targetOf(agent, path);
  return nodeOf(cid, load);
}
