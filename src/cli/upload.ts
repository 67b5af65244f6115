/**
 * Streams a local file or folder to an agent and waits for its copies; used by `add` and the demo.
 */
import { basename, resolve } from 'node:path';
import { AgentError } from '../base/error.ts';
import { carType } from '../http/media-type.ts';
import type { PinReport } from '../replication/pin-reports.ts';
import type { Client } from './client/client.ts';
import { askUntil } from './client/poll.ts';
import { ExitError } from './exit-code.ts';
import { bytesOf, counted, type Tree, tarOf } from './local-tree.ts';
import { clean } from './table.ts';

export interface Added {
  readonly cid: string;
  /** Agents of release 0.1.0 send neither of these. */
  readonly given?: string;
  readonly roots?: readonly string[];
  readonly name: string;
  readonly bytes: number;
  readonly blocks: number;
  readonly files: number;
  readonly min: number;
  readonly max: number;
  readonly version: number | null;
  readonly index: number;
}

export interface UploadOptions {
  readonly name?: string | undefined;
  readonly min?: number | undefined;
  readonly max?: number | undefined;
  readonly profile?: string | undefined;
  /** The file is a CAR whose DAGs are to be stored. */
  readonly car?: boolean | undefined;
  readonly index?: boolean | undefined;
  readonly onBytes?: (count: number) => void;
}

const fileType = ({ car }: UploadOptions): string => (car ? carType : 'application/octet-stream');

/** The default is left out, since agents of release 0.1.0 refuse the field. */
const indexOf = ({ index }: UploadOptions): string | undefined =>
  index === false ? 'false' : undefined;

export function upload(client: Client, path: string, tree: Tree, options: UploadOptions) {
  const { name = basename(resolve(path)), min, max, profile, onBytes = () => undefined } = options;
  const body = tree.isFolder ? tarOf(path, tree, onBytes) : bytesOf(path, onBytes);
  const type = tree.isFolder ? 'application/x-tar' : fileType(options);
  return client.call<Added>('POST', '/v1/content', {
    query: { name, min, max, profile, index: indexOf(options), bytes: tree.bytes },
    stream: { type, body },
  });
}

/** Stores a stream of unknown length as one file. */
export function uploadStream(
  client: Client,
  source: AsyncIterable<Uint8Array>,
  options: UploadOptions,
) {
  const { name = 'stdin', min, max, profile, onBytes = () => undefined } = options;
  return client.call<Added>('POST', '/v1/content', {
    query: { name, min, max, profile, index: indexOf(options) },
    stream: { type: fileType(options), body: counted(source, onBytes) },
  });
}

/** A pin or a not-found problem, each with the applied index of the answering node. */
type PinAnswer = { readonly appliedIndex: number } & (PinReport | { readonly detail: string });

/** The pin as of log entry `index`; null if this node has not applied that entry yet. */
export async function pinSince(
  client: Client,
  { cid, index }: Pick<Added, 'cid' | 'index'>,
): Promise<PinAnswer | null> {
  const now = await client.call<PinAnswer>('GET', `/v1/pins/${cid}`, { acceptProblem: [404] });
  return now.appliedIndex < index ? null : now;
}

/** Whether the pin has its minimum of verified copies. */
export const hasCopies = ({ verified, min }: PinReport): boolean =>
  verified !== null && verified >= min;

/** Why a copy does not arrive, or null. */
export function obstacleOf({ copies }: PinReport): string | null {
  const stuck = copies.find(({ status }) => status?.lastError && status.state !== 'pinned');
  return stuck === undefined ? null : `${stuck.node}: ${stuck.status?.lastError}`;
}

/** Waits until a pin has its minimum of verified copies, or throws after the deadline. */
export async function waitForCopies(
  client: Client,
  added: Pick<Added, 'cid' | 'index'> & Partial<Pick<Added, 'min'>>,
  deadlineMs: number,
  onReport: (pin: PinReport) => void = () => undefined,
): Promise<PinReport> {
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

/** For `--wait` without a value. */
const waitMsDefault = 3_600_000;

/** How long a command's `--wait` option lets it wait; 0 if it is not given. */
export const waitLimitMs = ({ wait = 0 }: { readonly wait?: true | number }): number =>
  wait === true ? waitMsDefault : wait;
