/** Content, pins, tasks, and the requests of the Pinning Service API. */
import { z } from 'zod';
import { pinStatusSchema } from '../cluster/node-message.ts';
import { pinFields, statuses } from '../files/pinning.ts';
import { copied, flag, freshness, int, next, number, text, texts, time } from './parts.ts';

const item = { cid: text, bytes: int, blocks: int, files: int };
const roots = texts.describe('Every CID that was pinned; a CAR may have several roots');

export const AddedContent = z.object({
  ...item,
  given: text.describe('The CID as IPFS tools print it'),
  roots,
  name: text,
  min: int,
  max: int,
  version: int.nullable(),
  index: int,
  task: text,
  verified: copied.verified,
  renamedFrom: text.optional().describe('The name under which this content was pinned before'),
});

export const ContentListing = z.object({
  cid: text,
  path: text,
  items: z.array(
    z.object({
      path: text,
      type: z.enum(['file', 'directory']),
      bytes: int,
      cid: text.optional(),
      symlink: flag.optional().describe('A symbolic link, whose bytes are its target'),
      attributes: z
        .object({ mode: int.optional(), mtime: text.optional() })
        .optional()
        .describe('The stored permission bits, and the modification time in seconds since 1970'),
    }),
  ),
});

const isPublic = flag.describe("Whether it is a public pin, or a public name's current version");

export const FilePage = z.object({
  pins: z.array(
    z.object({
      cid: text,
      given: text,
      name: text,
      bytes: int.nullable(),
      createdAt: time,
      public: isPublic,
      otherNames: int
        .optional()
        .describe('How many other names this content was added under; with `tree` each has a row'),
      isName: flag
        .optional()
        .describe('With `tree`: the row is the name `name`, and describes its current version'),
    }),
  ),
  next,
  total: int.describe('The pins that match, on all pages'),
  bytes: z
    .number()
    .describe(
      'The size of one copy of them, as far as it is known; with `tree`, shared bytes once',
    ),
  ...freshness,
});

export const FolderEntry = z.object({
  name: text,
  cid: text,
  type: z.enum(['file', 'directory', 'symlink', 'object']),
  bytes: z.number().nullable().describe('In a listing, a folder has the size of all its blocks'),
  modifiedAt: time.nullable().describe('If S3 or `--preserve` has stored one'),
  mediaType: text.nullable().describe('In a listing, the type that S3 was given, or by the name'),
});

export const FileEntry = FolderEntry.extend({
  path: text,
  pinName: text.nullable(),
  entries: z.array(FolderEntry).describe("A page of a folder's entries; without `sort`, as stored"),
  next: int.nullable().describe('The `offset` of the next page'),
  total: int.optional().describe("With `sort`: the folder's entries on all pages"),
});

export const Copy = z.object({
  peerId: text,
  node: text,
  status: pinStatusSchema.nullable(),
  verified: flag.nullable(),
  ageMs: number.nullable(),
  /** The leader's verdict (replication/plan/copy-state.ts); absent without its answer. */
  state: text.optional().describe('proved, vouched, unknown, incomplete or absent'),
  cause: text.nullable().optional().describe('Why the copy is unknown, or counts as absent'),
});
export const Pin = z.object({
  cid: text,
  given: text.describe('The CID as it was written when the pin was made'),
  name: text,
  bytes: int.nullable(),
  blocks: int.nullable(),
  min: int,
  max: int,
  on: texts.optional().describe('The node names and tags that it is limited to'),
  labels: z.record(text, text),
  expiresAt: time.nullable(),
  createdAt: time,
  version: int,
  public: isPublic,
  allocations: texts,
  /** Also null if it is below `min` while copies are still being checked. */
  verified: int.nullable().describe('null while no leader knows'),
  /** Copies that are neither verified nor known to be missing; null without a leader's answer. */
  checking: int.nullable(),
  why: text.optional().describe('Why it lacks copies, in a sentence'),
  copies: z.array(Copy),
  /** `state` is ipfs-cluster's, such as `pinning`. `bytes` is set once pinned, if it is known. */
  followerCopies: z
    .array(z.object({ node: text, state: text, bytes: int.nullable() }))
    .optional()
    .describe('Copies on ipfs-cluster followers, which are not counted. Listings omit them'),
});
export const FreshPin = Pin.extend(freshness);
export const PinPage = z.object({ pins: z.array(Pin), next, ...freshness });
const keptFor = texts.optional().describe('After a removal: the names that keep the pin for now');
const keptForShares = int.optional().describe('After a removal: how many shares keep it for now');
export const PinWritten = z.object({
  cid: text,
  version: int.nullable(),
  index: int,
  keptFor,
  keptForShares,
  ...copied,
});

export const PinBatchResult = z.object({
  index: int.nullable().describe('The log entry; null if no item was valid'),
  results: z.array(
    z.object({
      cid: text,
      action: z.enum(['pin', 'unpin']),
      ok: flag,
      version: int.optional(),
      keptFor,
      keptForShares,
      code: text.optional(),
      detail: text.optional(),
    }),
  ),
});

const versions = z.array(int.nullable());
const committed = z.object({
  ok: z.literal(true),
  index: int,
  version: int.nullable(),
  value: z.object({
    versions,
    values: z.array(z.object({ min: int, max: int }).nullable()).optional(),
  }),
});
const refused = z.object({
  ok: z.literal(false),
  index: int,
  code: text,
  detail: text,
  version: int.nullable().optional(),
});
export const Task = z.object({
  id: text,
  kind: z.enum(['add', 'get']),
  state: z.enum(['running', 'done', 'failed']),
  bytesDone: int,
  bytesTotal: int.nullable(),
  startedAt: time,
  endedAt: time.nullable(),
  error: text.nullable(),
  result: z
    .object({
      task: text,
      item: z.object({ ...item, given: text.optional() }),
      roots,
      result: z.union([committed, refused]),
    })
    .nullable(),
});
export const TaskList = z.object({ tasks: z.array(Task) });

export const PinRequestStatus = z.object({
  requestid: text,
  status: z.enum(statuses),
  created: time,
  pin: pinFields,
  delegates: texts,
  info: z.record(text, text),
});
export const PinRequestList = z.object({ count: int, results: z.array(PinRequestStatus) });
