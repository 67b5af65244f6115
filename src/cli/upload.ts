/**
 * Streams a local file or folder to an agent and waits for its copies; used by `add` and the demo.
 */

import { basename, resolve } from 'node:path';
import { AgentError } from '../base/error.ts';
import type { AddedContent, Client, FreshPin, InputOf, Pin } from '../client/index.ts';
import { carType } from '../content/formats/media-type.ts';
import { asMissing, type Missing } from './client/failure.ts';
import { askUntil } from './client/poll.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { bytesOf, counted, type Tree, tarOf, tarOfFiles } from './local-tree.ts';
import type { RuleFields } from './pin-options.ts';
import { clean } from './table.ts';
import { wrapped } from './terminal.ts';

export interface UploadOptions {
  readonly rule?: RuleFields;
  readonly name?: string | undefined;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly profile?: InputOf<'addContent'>['profile'];
  /** The file is a CAR whose DAGs are to be stored. */
  readonly car?: boolean | undefined;
  /** For a CAR: the roots to pin, in place of those in its header. */
  readonly root?: string[] | undefined;
  readonly index?: boolean | undefined;
  readonly onBytes?: (count: number) => void;
}

const fileType = ({ car }: UploadOptions): InputOf<'addContent'>['contentType'] =>
  car ? carType : 'application/octet-stream';

/** The default is left out, since agents of release 0.1.0 refuse the field. */
const indexOf = ({ index }: UploadOptions): false | undefined =>
  index === false ? false : undefined;

/** In a query, one empty value stands for a rule without terms. */
const ruleQueryOf = ({ rule }: UploadOptions) => ({ ...rule, on: rule?.on?.join(',') });

/** The query that every upload has. */
const queryOf = (options: UploadOptions, nameDefault: string) => ({
  name: options.name ?? nameDefault,
  min: options.min,
  max: options.max,
  ...ruleQueryOf(options),
  index: indexOf(options),
  root: options.root,
});

/** A folder's attributes are in its archive. */
function preservingOf({ isFolder, attributes }: Tree) {
  if (attributes === undefined) return {};
  if (isFolder) return { preserve: true };
  return { mode: attributes.mode?.toString(8), mtime: attributes.mtime };
}

export function upload(client: Client, path: string, tree: Tree, options: UploadOptions) {
  const { profile, onBytes = () => undefined } = options;
  const body = tree.isFolder ? tarOf(path, tree, onBytes) : bytesOf(path, onBytes);
  const contentType = tree.isFolder ? 'application/x-tar' : fileType(options);
  const query = queryOf(options, basename(resolve(path)));
  return client.addContent({
    ...query,
    ...preservingOf(tree),
    profile,
    bytes: tree.bytes,
    contentType,
    body,
  });
}

/** Stores a stream of unknown length as one file. */
export function uploadStream(
  client: Client,
  source: AsyncIterable<Uint8Array>,
  options: UploadOptions,
) {
  const { profile, onBytes = () => undefined } = options;
  const contentType = fileType(options);
  const body = counted(source, onBytes);
  return client.addContent({ ...queryOf(options, 'stdin'), profile, contentType, body });
}

/** Stores CAR files as one import. The pins get the name of the first file. */
export function uploadCars(client: Client, paths: readonly string[], options: UploadOptions) {
  const body = tarOfFiles(paths, options.onBytes ?? (() => undefined));
  const query = queryOf(options, basename(paths[0] ?? ''));
  return client.addContent({ ...query, car: true, contentType: 'application/x-tar', body });
}

/** A pin or a not-found problem, each with the applied index of the answering node. */
type PinAnswer = FreshPin | Missing;

/** The pin as of log entry `index`; null if this node has not applied that entry yet. */
export async function pinSince(
  client: Client,
  { cid, index }: Pick<AddedContent, 'cid' | 'index'>,
): Promise<PinAnswer | null> {
  const now = await client.getPin({ cid }).catch(asMissing);
  return now.appliedIndex < index ? null : now;
}

/** Whether the pin has its minimum of verified copies. */
export const hasCopies = ({ verified, min }: Pin): boolean => verified !== null && verified >= min;

/** Why a copy does not arrive, or null. */
export function obstacleOf({ copies }: Pin): string | null {
  const stuck = copies.find(({ status }) => status?.lastError && status.state !== 'pinned');
  return stuck === undefined ? null : `${stuck.node}: ${stuck.status?.lastError}`;
}

/** Waits until a pin has its minimum of verified copies, or throws after the deadline. */
export async function waitForCopies(
  client: Client,
  added: Pick<AddedContent, 'cid' | 'index'> & Partial<Pick<AddedContent, 'min'>>,
  deadlineMs: number,
  onReport: (pin: Pin) => void = () => undefined,
): Promise<Pin> {
  const pin = await askUntil<PinAnswer | null>(null, {
    // A follower may be behind, and lack the pin or show its earlier policy.
    ask: async () => {
      const now = await pinSince(client, added);
      if (now !== null && !('detail' in now)) onReport(now);
      return now;
    },
    done: (now) => now !== null && ('detail' in now || hasCopies(now)),
    limitMs: deadlineMs,
  });
  if (pin !== null && 'detail' in pin) throw new AgentError('not-found', pin.detail);
  if (pin !== null && hasCopies(pin)) return pin;
  const obstacle = pin === null ? null : obstacleOf(pin);
  const why = obstacle === null ? '' : ` (${clean(obstacle)})`;
  const { cid, min = pin?.min ?? 'more' } = added;
  throw new ExitError(
    'not now',
    `${cid} has ${pin?.verified ?? 'no known'} verified copies after ${deadlineMs / 1000} s, ` +
      `${min} wanted; it goes on${why}`,
  );
}

/** Says at once that a minimum cannot be reached. A wait goes on, because nodes may yet join. */
export async function warnOfTooFewNodes({ client, io }: Context, min: number): Promise<void> {
  const answer = await client.listMembers().catch(() => null);
  if (answer === null) return;
  const { length } = answer.members.filter(
    ({ role, draining }) => (role === 'master' || role === 'worker') && !draining,
  );
  if (length >= min) return;
  const text =
    `bellwether: ${min} copies need ${min} masters or workers, and the cluster has ${length} in ` +
    'service; add a machine, or lower --min\n';
  io.err(wrapped(text));
}

/** For `--wait` without a value. */
const waitMsDefault = 3_600_000;

/** How long a command's `--wait` option lets it wait; 0 if it is not given. */
export const waitLimitMs = ({ wait = 0 }: { readonly wait?: true | number }): number =>
  wait === true ? waitMsDefault : wait;
