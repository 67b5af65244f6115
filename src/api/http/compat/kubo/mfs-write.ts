/** kubo's `files write`. It stores the whole file anew, so that its CID is that of `add`. */
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import { withFiles } from '../uploads.ts';
import type { KuboCall } from './command.ts';
import {
  checkedPath,
  checkMkdir,
  edit,
  failure,
  find,
  lookUp,
  type MfsDeps,
  missing,
  nameOf,
  relative,
  rootOf,
  split,
} from './mfs.ts';
import { openedSize } from './mfs-reads.ts';

/** A write beyond the end of a file fills the gap with zeros, which cost its sender nothing. */
const gapBytesMax = 1024 ** 3;
const zerosBytes = 256 * 1024;

interface Overlay {
  /** The bytes that stay of the old file, where the data does not cover them. */
  readonly size: number;
  readonly old: (span: { offset: number; length: number }) => AsyncIterable<Uint8Array>;
  readonly offset: number;
  readonly count: number;
  readonly data: AsyncIterable<Uint8Array>;
}

async function* overlaid({ size, old, offset, count, data }: Overlay): AsyncGenerator<Uint8Array> {
  if (Math.min(size, offset) > 0) yield* old({ offset: 0, length: Math.min(size, offset) });
  for (let at = size; at < offset; at += zerosBytes)
    yield new Uint8Array(Math.min(zerosBytes, offset - at));
  let end = offset;
  for await (const chunk of data) {
    const part = chunk.subarray(0, Math.min(chunk.length, offset + count - end));
    end += part.length;
    if (part.length > 0) yield part;
  }
  if (end < size) yield* old({ offset: end, length: size - end });
}

async function write(agent: MfsDeps, call: KuboCall, path: string): Promise<void> {
  const { options } = call;
  const offset = options.integer('offset') ?? 0;
  const count = options.integer('count') ?? Number.POSITIVE_INFINITY;
  const parents = options.flag('parents');
  const truncates = options.flag('truncate');
  if (offset < 0) throw failure('cannot have negative write offset');
  const root = await rootOf(agent, call);
  const [folder] = split(path);
  if (parents) await checkMkdir(root, folder, true);
  const node = await find(root, path);
  if (node === null && (!options.flag('create') || folder === path)) throw missing();
  if (node === null && !parents) await lookUp(root, folder);
  const oldSize = node === null ? 0 : openedSize(path, node);
  const size = truncates ? 0 : oldSize;
  if (count < 0) throw failure('cannot have negative byte count');
  if (offset - size > gapBytesMax)
    throw new AgentError('too-large', 'the offset is more than 1 GiB beyond the end of the file');
  const cid = node && cidText(node.cid);
  await withFiles(call, async (files) => {
    const { value: first } = await files.next();
    if (!first?.content) throw failure('the data to write is not a file');
    const old: Overlay['old'] = (span) => agent.reads.cat(cid ?? '', '', { span });
    const file = overlaid({ size, old, offset, count, data: first.content });
    const expectedCid = truncates ? undefined : cid;
    await edit(agent, call, [
      { type: 'put', path: relative(path), parents, expectedCid, content: { file } },
    ]);
  });
}

/** As in kubo, the writes to one file take turns. One that another node overtakes is refused. */
export function createWrite(agent: MfsDeps): (call: KuboCall) => Promise<void> {
  const turns = new Map<string, { count: number; take: ReturnType<typeof createMutex> }>();
  return (call) => {
    const path = checkedPath(call.args.join());
    const key = nameOf(call) + path;
    const turn = turns.get(key) ?? { count: 0, take: createMutex() };
    turns.set(key, turn);
    turn.count += 1;
    return turn
      .take(() => write(agent, call, path))
      .finally(() => {
        turn.count -= 1;
        if (turn.count === 0) turns.delete(key);
      });
  };
}
