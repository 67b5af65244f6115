/** Names and their versions. */
import { z } from 'zod';
import { copied, flag, freshness, int, next, text, texts, time } from './parts.ts';

const url = text
  .nullable()
  .describe("At this node's public gateway, if it has one and this is public");

const follows = text.nullable().describe('The IPNS or DNSLink name that moves it');

const cidPublic = flag.describe('Whether its CID is public: by any name, or as a pin');

const warnings = texts.describe(
  'What is not honoured: lines of its _redirects and _headers, or its rule',
);

const previous = z
  .object({ cid: text, until: time })
  .nullable()
  .describe('The previous version, while the public gateway serves the files that only it has');

const edited = flag.describe('Whether edits in place made the content of this version');

const fields = {
  name: text,
  cid: text,
  version: int.describe('The log index of the move to this CID'),
  ipns: text.nullable().describe('The IPNS name, once the name has been public or was given a key'),
  ipnsKeyMissing: flag.describe('A restore left the key out, so no new records are signed'),
  public: flag.describe('Whether the public gateway serves its current version'),
  cidPublic,
  domain: text.nullable().describe('A host name of its own at the public gateway'),
  domains: texts.describe('All its host names; the others redirect to the first'),
  listing: flag.describe('Whether visitors get listings, archives and blocks, and may ask by CID'),
  previousFilesMs: int.describe("How long after a move the previous version's files are served"),
  url,
  keep: int.describe('The number of versions that stay pinned'),
  keepForMs: int.nullable().describe('A version goes this long after it was replaced'),
  undoMs: int
    .optional()
    .describe('The state before a removal stays this long, beside `keep`; 0 if it does not'),
  quotaBytes: int.nullable().describe('The most that its current version and uploads may have'),
  copies: z
    .object({ min: int, max: int, on: texts })
    .nullable()
    .describe('The copies and the rule of each new version; null: those of the current pin'),
};

export const Name = z.object({
  ...fields,
  updatedAt: time,
  edited,
  follows,
  followError: text.nullable().describe('Why the last check of that name failed'),
});
const traffic = z
  .object({
    since: time,
    requests: int,
    bytes: int,
    statuses: z.record(text, int).describe('The number of responses with each status'),
  })
  .nullable()
  .describe("What this node's public gateway has answered for it; null without a gateway");
const ruleConflict = text
  .nullable()
  .describe(
    "Set if the current version's pin, which others hold too, has another rule than the name",
  );
export const FreshName = Name.extend({ traffic, ruleConflict, ...freshness });
export const NamePage = z.object({ names: z.array(Name), next, ...freshness });
export const NameWritten = z.object({
  ...fields,
  moved: flag.describe('False if the name pointed to this CID already'),
  warnings,
  ...copied,
});
const changes = z.array(z.object({ path: text, change: z.enum(['added', 'changed', 'removed']) }));
const atPath = z.object({
  cid: text.nullable().describe('null if nothing is at the path'),
  bytes: int.nullable().describe('The size of a file'),
  changes: changes
    .nullable()
    .describe('The first three since the version before, from the path on; null if not compared'),
  truncated: z.boolean(),
  error: text.nullable().describe("Why the version can't be read or compared"),
});
export const NameHistory = z.object({
  name: text,
  keep: int,
  versions: z.array(
    z.object({
      version: int,
      cid: text,
      createdAt: time,
      edited,
      pin: z
        .enum(['name', 'user', 'missing'])
        .describe('name: it goes when no name or pinning request needs it; user: it stays'),
      public: cidPublic,
      atPath: atPath.optional(),
    }),
  ),
  previous,
  stranded: z
    .array(z.object({ version: int, cid: text, pinnedAt: time }))
    .optional()
    .describe(
      'States whose later edits are lost, newest first. They may have edits that were never ' +
        'acknowledged. A rollback takes their `version`. Absent if none',
    ),
  ...freshness,
});
export const NameDiff = z.object({
  name: text,
  from: int,
  to: int,
  changes,
  truncated: flag,
});
export const NameRemoved = z.object({
  name: text,
  index: int,
  unpinned: texts,
  cid: text.describe('The last version of the name'),
  cidPublic,
  ipns: text.nullable().describe('The IPNS name whose secret key was deleted with it'),
});
export const PublicWritten = z.object({ cid: text, public: flag, url, warnings });
const announcement = z
  .object({
    announced: flag.describe('Other peers return its records, and gateway.url serves it'),
    why: text.nullable().describe('Why it is not announced, such as `waiting`'),
  })
  .nullable()
  .optional()
  .describe('null unless this node has ipfsNetwork.announce');
export const PublicList = z.object({
  names: z.array(
    z.object({
      name: text,
      cid: text,
      domain: text.nullable(),
      url,
      previous,
      announcement,
      s3Actions: texts.optional().describe('What its bucket policy allows anybody on the S3 port'),
    }),
  ),
  pins: z.array(z.object({ cid: text, name: text, url, announcement })),
});
export const NameKeyImported = z.object({ name: text, ipns: text });
export const NameKey = NameKeyImported.extend({ secret: text.describe('In base64') });
export const NameFollowed = z.object({ name: text, cid: text, version: int, follows });
