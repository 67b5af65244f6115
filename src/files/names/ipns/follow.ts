/**
 * Moves a name to the target of someone else's IPNS or DNSLink name. Each record is verified here,
 * and one that is older than the last one followed is refused.
 */

import { AgentError, errorText } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { asciiDomain, isSiteDomain } from '#base/wire/files/domain.ts';
import type { Follow, NameRecord, SeenRecord } from '#cluster/catalog/names/names.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import { verifyRecord } from '#content/ipns/records.ts';
import type { NameDeps } from '../api.ts';
import { changeSettings, type Moved, moveName, type NameChange } from '../changes.ts';
import type { Sources } from './sources.ts';

const hopsMax = 8;
/** The keys of earlier hops are remembered too, in case the source leads to them again. */
const seenMax = 2 * hopsMax;
const errorCharactersMax = 500;

/** `/ipns/KEY` or `/ipns/DOMAIN`. Throws `bad-request`. */
export function followedSourceOf(text: string): string {
  const name = text
    .trim()
    .replace(/^(\/ipns\/|ipns:\/\/)/, '')
    .replace(/\/$/, '');
  const domain = asciiDomain(name);
  const id = ipnsIdOf(name) ?? (isSiteDomain(domain) ? domain : null);
  if (id !== null) return `/ipns/${id}`;
  const takes = 'It takes /ipns/KEY or /ipns/DOMAIN';
  throw wrongField('source', text, name.includes('/') ? `${takes}, without a path` : takes);
}

const isOlder = (one: SeenRecord, other: SeenRecord): boolean =>
  one.sequence === other.sequence
    ? one.expiresAtMs < other.expiresAtMs
    : BigInt(one.sequence) < BigInt(other.sequence);

async function newestRecord(sources: Sources, id: string) {
  const answers = await Promise.allSettled(
    sources.records(id).map(async (answer) => verifyRecord(id, await answer)),
  );
  const valid = answers
    .flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []))
    .map((record) => ({ ...record, id, sequence: `${record.sequence}` }));
  if (valid.length > 0) return valid.reduce((best, one) => (isOlder(best, one) ? one : best));
  const errors = answers.flatMap((one) => (one.status === 'rejected' ? errorText(one.reason) : []));
  throw new AgentError('unavailable', `no valid record of ${id}: ${errors.join('; ')}`);
}

/** Of several links the first in alphabetical order counts, as the DNSLink spec says. */
async function dnsLinkOf(sources: Sources, domain: string): Promise<string> {
  const host = `_dnslink.${domain}`;
  const entries = await sources.txt(host).catch((cause: unknown) => {
    throw new AgentError('unavailable', `${host} has no TXT record: ${errorText(cause)}`, {
      cause,
    });
  });
  const links = entries.flatMap(
    (parts) => /^dnslink=(\/ip[fn]s\/.+)/.exec(parts.join(''))?.[1] ?? [],
  );
  // The oldest form has a bare CID.
  const bare = entries.flatMap((parts) => /^dnslink=(\w{40,})\s*$/.exec(parts.join(''))?.[1] ?? []);
  const [first] = links.length > 0 ? links.sort() : bare.sort().map((cid) => `/ipfs/${cid}`);
  if (first !== undefined) return first.trim();
  throw new AgentError('not-found', `${host} has no TXT record dnslink=/ipfs/… or /ipns/…`);
}

async function resolve(sources: Sources, source: string) {
  const seen: SeenRecord[] = [];
  let path = source;
  for (let hop = 0; hop <= hopsMax; hop++) {
    const cid = /^\/ipfs\/([^/@]+)\/?$/.exec(path)?.[1];
    if (cid !== undefined) return { cid, seen };
    if (!/^\/ipns\/[^/]+\/?$/.test(path)) {
      const shown = JSON.stringify(path.slice(0, 200));
      throw new AgentError(
        'bad-request',
        `${source} leads to ${shown}; only a whole CID is followed`,
      );
    }
    const name = followedSourceOf(path).slice('/ipns/'.length);
    if (name.includes('.')) path = await dnsLinkOf(sources, name);
    else {
      const { value, ...record } = await newestRecord(sources, name);
      seen.push(record);
      path = value;
    }
  }
  throw new AgentError('bad-request', `${source} leads through more than ${hopsMax} names`);
}

/** Throws `conflict` if a record is older than one that was followed. */
function nextFollowState(
  before: Follow | null,
  source: string,
  seen: readonly SeenRecord[],
): Follow {
  const earlier = before?.seen ?? [];
  for (const record of seen) {
    const known = earlier.find(({ id }) => id === record.id);
    if (known !== undefined && isOlder(record, known))
      throw new AgentError(
        'conflict',
        `the record of ${record.id} with sequence ${record.sequence} is older than the one ` +
          `that was followed, with ${known.sequence}`,
      );
  }
  const others = earlier.filter(({ id }) => !seen.some((record) => record.id === id));
  return { source, seen: [...seen, ...others].slice(0, seenMax), error: null };
}

/** `check` may refuse the name as it is when the move is planned. */
export async function followName(
  deps: NameDeps,
  sources: Sources,
  change: NameChange & { readonly source: string },
  check: (old: NameRecord | null) => void = () => undefined,
): Promise<Moved> {
  const source = followedSourceOf(change.source);
  const { cid, seen } = await resolve(sources, source);
  function follow(old: NameRecord | null): Follow {
    check(old);
    return nextFollowState(old?.settings.follow ?? null, source, seen);
  }
  return moveName(deps, { ...change, follow }, { cid });
}

/** One check of a followed name. A failure leaves its version, and is stored for `name ls`. */
export async function checkFollowed(
  deps: NameDeps,
  sources: Sources,
  change: NameChange & { readonly source: string },
): Promise<void> {
  const { source } = change;
  try {
    await followName(deps, sources, change, (old) => {
      if (old?.settings.follow?.source !== source)
        throw new AgentError('conflict', 'it is no longer followed');
    });
  } catch (thrown) {
    if (!(thrown instanceof AgentError) || thrown.code === 'internal') throw thrown;
    const error = thrown.message.slice(0, errorCharactersMax).toWellFormed();
    await changeSettings(deps, change, (settings) =>
      settings.follow?.source === source
        ? { ...settings, follow: { ...settings.follow, error } }
        : settings,
    );
  }
}
