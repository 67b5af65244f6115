/** Reads the `_redirects` and `_headers` of a site, for the gateway and for whoever publishes. */

import { buffer } from 'node:stream/consumers';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from '../car-file.ts';
import { fileBytes, sizeOf } from '../file-bytes.ts';
import { createReadMemory } from '../read-memory.ts';
import { loadEntry, walkPath } from '../resolve-path.ts';
import { type HeaderRule, parseHeaders } from './headers-file.ts';
import { parseRedirects, type Redirect } from './redirects-file.ts';
import type { RuleFile } from './rule-file.ts';

const fileBytesMax = 64 * 1024;
const warningsPerFileMax = 100;

export interface SiteRules {
  readonly redirects: readonly Redirect[];
  readonly headers: readonly HeaderRule[];
  /** One for each line that is not honoured. */
  readonly warnings: readonly string[];
  /** The size of both files. */
  readonly bytes: number;
}

/** The start of a file in the root folder, a little longer than counts. Empty without a file. */
async function headOf(root: CID, name: string, load: BlockLoader): Promise<Buffer> {
  const walked = await walkPath(root, [name], load).catch((thrown: unknown) => {
    const isAbsent =
      thrown instanceof AgentError && ['not-found', 'bad-request'].includes(thrown.code);
    if (isAbsent) return null;
    throw thrown;
  });
  const entryOf = (cid: CID) => loadEntry(cid, load);
  const file = walked && (await entryOf(walked.target));
  if (file?.type !== 'file' && file?.type !== 'raw' && file?.type !== 'identity')
    return Buffer.alloc(0);
  const span = { start: 0, end: Math.min(sizeOf(file), fileBytesMax + 2) };
  return buffer(fileBytes(file, span, entryOf, createReadMemory().share()));
}

function parsed<Rule>(name: string, bytes: Buffer, parse: (text: string) => RuleFile<Rule>) {
  const text = legacyHookDecode(bytes);
  const isCut = bytes.length > fileBytesMax;
  const wholeLines = Math.max(text.lastIndexOf('\n'), text.lastIndexOf('\r')) + 1;
  const { rules, problems } = parse(isCut ? text.slice(0, wholeLines) : text);
  const warnings = problems
    .slice(0, warningsPerFileMax)
    .map((problem) => `${name}, line ${problem.line}: ${problem.text}`);
  const more = problems.length - warnings.length;
  if (more > 0) warnings.push(`${name}: ${more} more lines are not honoured`);
  if (isCut) warnings.push(`${name}: the lines beyond its first 64 KiB are skipped`);
  return { rules, warnings };
}

export async function readSiteRules(root: CID, load: BlockLoader): Promise<SiteRules> {
  const redirectsFile = await headOf(root, '_redirects', load);
  const headersFile = await headOf(root, '_headers', load);
  const redirects = parsed('_redirects', redirectsFile, parseRedirects);
  const headers = parsed('_headers', headersFile, parseHeaders);
  return {
    redirects: redirects.rules,
    headers: headers.rules,
    warnings: [...redirects.warnings, ...headers.warnings],
    bytes: redirectsFile.length + headersFile.length,
  };
}
