/**
 * Resolves a gateway request and sends the response that it asks for. Both ports use it, each with
 * its own rule for the CIDs that a request may start at. From there it only follows links.
 */
import { LRUCache } from 'lru-cache';
import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { ProblemError, wrongField } from '#base/problem-error.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { inlineBytes, parseCid } from '#content/ipld/cid-text.ts';
import { inlineBytesMax } from '#content/ipld/dag.ts';
import type { Directory } from '#content/ipld/folder-entries.ts';
import { type PathWalk, readError, walkPath } from '#content/ipld/resolve-path.ts';
import { pathInside } from '#content/ipld/tar-folder.ts';
import type { Blocks, OpenBlocks } from '#files/pins/blocks.ts';
import type { AdmitReader } from '../server/readers.ts';
import { sendBlock, sendCar, sendDocument } from './block-responses.ts';
import { dataSandbox } from './data-headers.ts';
import {
  entryOf,
  indexOf,
  isShare,
  sendFile,
  sendFolder,
  sendTar,
  sendZip,
} from './file-responses.ts';
import { isForPrograms, isUnixfs, type Negotiated, negotiate } from './formats.ts';
import { sendAsPage, sendInPlace } from './missing-paths.ts';
import { type Found, type GatewayRequest, partsOf, urlPathOf } from './response.ts';
import { createSiteEntry } from './site.ts';

/** Stored pages are untrusted. Where they share an origin, this gives each one of its own. */
export const sandbox =
  'sandbox allow-scripts allow-forms allow-modals allow-popups allow-downloads';

const walksBytesMax = 8 * 1024 * 1024;
const startsBytesMax = 512 * 1024;
const cidObjectBytes = 500;

/** A CIDv0 stays one, since a client checks the response against the CID that it asked for. */
function parseStart(text: string): CID {
  const { cid, spelling } = cidReferenceOf(text);
  const start = spelling.startsWith('Qm') ? CID.parse(spelling) : parseCid(cid, 'cid');
  if ((inlineBytes(start)?.length ?? 0) <= inlineBytesMax) return start;
  throw wrongField('cid', text, `It takes an identity CID of at most ${inlineBytesMax} bytes`);
}

/** A page's files start at one CID, and parsing and printing it anew is a part of their cost. */
const starts = new LRUCache<string, CID>({
  maxSize: startsBytesMax,
  sizeCalculation: (_cid, text) => text.length + cidObjectBytes,
  memoMethod: parseStart,
});

export const startOf = (text: string): CID => starts.memo(text);

export const namesOf = (path: string): string[] =>
  pathInside(path.replace(/^\/+/, ''), 'path')?.split('/') ?? [];

/** Lets a cache tell a format that `Accept` chose from the others. */
function setContentLocation(asked: GatewayRequest, { format, options }: Negotiated): void {
  if (format === null || format === asked.query.format) return;
  const { path, search } = partsOf(asked);
  const query = new URLSearchParams(search);
  query.set('format', format);
  for (const [key, value] of Object.entries(options)) if (!query.has(key)) query.set(key, value);
  query.sort();
  asked.reply.header('content-location', `${path.replace(/^\/+/, '/')}?${query}`);
}

/** A gateway that never searches the network has cached exactly what it serves. */
function refuseUnknown({ request }: GatewayRequest, thrown: unknown): never {
  const isUnknown = thrown instanceof AgentError && thrown.code === 'not-found';
  if (!isUnknown || request.headers['cache-control'] !== 'only-if-cached') throw thrown;
  throw new ProblemError('not-found', thrown.message, { status: 412 });
}

function unlessMissing(thrown: unknown): null {
  if (thrown instanceof AgentError && thrown.code === 'not-found') return null;
  throw thrown;
}

const missing = ({ mount, start, names }: GatewayRequest): AgentError => {
  const root = mount.isFilesOnly ? mount.contentPath : start;
  return new AgentError('not-found', `${[root, ...names].join('/')} does not exist`);
};

async function sendDirectory(found: Found, folder: Directory): Promise<unknown> {
  const index = found.blocks.isData ? null : await indexOf(found);
  // The query of a site's page belongs to that page.
  const offersZip = !found.mount.isFilesOnly && (index === null || isShare(found));
  if (offersZip && found.query.format === 'zip') return sendZip(found);
  if (index !== null) return sendFolder(found, folder, index);
  if (found.mount.isFilesOnly) return (await sendInPlace(found)) ?? Promise.reject(missing(found));
  return (await sendAsPage(found)) ?? sendFolder(found, folder, null);
}

async function send(found: Found): Promise<unknown> {
  const { format, target } = found;
  if (format === 'car') return sendCar(found);
  if (format === 'raw') return sendBlock(found);
  if (format === 'tar') return sendTar(found);
  if (format === 'ipns-record')
    throw new AgentError('bad-request', 'only /ipns/KEY without a path has an IPNS record');
  if (!isUnixfs(target.code) || format?.startsWith('dag-')) return sendDocument(found);
  const entry = await entryOf(found, target);
  if (entry.type === 'directory') return sendDirectory(found, entry);
  return sendFile(found, entry, found.names.at(-1) ?? '');
}

export type Gateway = (asked: GatewayRequest) => Promise<unknown>;

export function createGateway(open: OpenBlocks, admit: AdmitReader): Gateway {
  /** Decoding the folders of a path costs more than sending a small file. */
  const walks = new LRUCache<string, PathWalk>({
    maxSize: walksBytesMax,
    sizeCalculation: ({ proof }, key) => key.length + (proof.length + 1) * cidObjectBytes,
  });

  const walkerOf = (blocks: Blocks) => async (start: CID, names: readonly string[]) => {
    const key = urlPathOf(`${start}`, names);
    const known = walks.get(key);
    if (known !== undefined) return known;
    const walked = await walkPath(start, names, blocks.load);
    walks.set(key, walked);
    return walked;
  };

  const enterSite = createSiteEntry();

  return async (asked) => {
    const { request, reply, start, names, mount } = asked;
    reply.header('x-content-type-options', 'nosniff').header('vary', 'Accept');
    const { accept } = request.headers;
    const negotiated = negotiate(asked.query, accept);
    // Such a worker would control the pages of all other CIDs.
    const isAboveRoot = names.length === 0 && !partsOf(asked).path.endsWith('/');
    if (request.headers['service-worker'] === 'script' && isAboveRoot)
      throw new AgentError('bad-request', 'a service worker must be a file inside a folder');
    const isForProgram = isForPrograms(negotiated.format);
    if (isForProgram && mount.isFilesOnly)
      throw new AgentError('forbidden', 'this site serves only its files');
    const reader = admit(asked);
    const openAt = (root: CID): Promise<Blocks> => (mount.open ?? open)(root, reader.signal);
    const blocks = await openAt(start).catch((thrown) => refuseUnknown(asked, thrown));
    const walk = walkerOf(blocks);
    if (blocks.isData) reply.header('content-security-policy', dataSandbox);
    const hasRules = mount.prefix === '' && !isForProgram && !blocks.isData;
    const site = hasRules ? await enterSite(asked, blocks) : null;
    const opened = { ...asked, ...negotiated, reader, blocks, walk, site };
    reply.header('x-ipfs-path', urlPathOf(mount.contentPath, names) + finalSlashOf(asked));

    async function openPrevious(): Promise<Found | null> {
      const { previous } = mount;
      const old = previous && (await openAt(previous).catch(unlessMissing));
      if (!old) return null;
      const root = await walk(previous, []);
      return { ...opened, ...root, start: previous, blocks: old, walk: walkerOf(old) };
    }

    async function sendMissing(thrown: unknown): Promise<unknown> {
      unlessMissing(thrown);
      const root = { ...opened, ...(await walk(start, [])) };
      return (await sendInPlace(root, openPrevious)) ?? Promise.reject(missing(asked));
    }

    function sendFound(walked: PathWalk): Promise<unknown> {
      reply.header('x-ipfs-roots', walked.roots.join());
      setContentLocation(asked, negotiated);
      return send({ ...opened, ...walked, ...negotiated });
    }

    try {
      return await walk(start, names).then(sendFound, sendMissing);
    } catch (thrown) {
      throw readError(thrown, [start, ...names].join('/'));
    }
  };
}

const finalSlashOf = (asked: GatewayRequest): string =>
  partsOf(asked).path.endsWith('/') ? '/' : '';
