/**
 * Resolves the peer ids of a foreign cluster's bootstrap peers. A peer configured without an id is
 * dialled with the cluster's secret to learn it. A peer that does not answer is reported and
 * skipped. The follower waits only if it has nothing left to start from.
 */
import { readFileSync } from 'node:fs';
import { z } from 'zod';
import { errorText } from '#base/error.ts';
import { CauseError } from '../cause.ts';
import type { Endpoint } from '../daemon-client.ts';
import { withClient } from '../daemon-client.ts';
import { type Foreign, peerIdOf } from './foreign.ts';

const templateSchema = z.looseObject({ cluster: z.looseObject({ secret: z.string().optional() }) });
const secretPattern = /^[0-9a-fA-F]{64}$/;

/** Returns the peer id at a TCP multiaddr. `secret` is 64 hex digits, or null for none. */
export type AskPeerId = (
  address: string,
  secret: string | null,
  signal: AbortSignal,
) => Promise<string>;

export interface ForeignPeers {
  /** Returns the addresses whose peer id is known. Throws `dependency-down` if none is left. */
  resolve(foreign: Foreign, signal: AbortSignal): Promise<string[]>;
  /** As of the last `resolve`; before it, those that the configuration gives with their ids. */
  addresses(foreign: Foreign): string[];
  /** One message for each peer that did not answer. */
  silent(): readonly string[];
}

/** Reads the cluster's secret from `secretFile` or from the template at `initUrl`. */
async function secretOf(foreign: Foreign, signal: AbortSignal): Promise<string | null> {
  const { secretFile, initUrl } = foreign;
  if (secretFile !== undefined) return readFileSync(secretFile, 'utf8').trim();
  if (initUrl === undefined) return null;
  const { origin, pathname, search, username, password } = new URL(initUrl);
  const encoded = Buffer.from(
    `${decodeURIComponent(username)}:${decodeURIComponent(password)}`,
  ).toString('base64');
  const authorization = username === '' ? null : `Basic ${encoded}`;
  const endpoint: Endpoint = { url: origin, authorization, tls: null, isOutside: true };
  const ask = { path: `${pathname}${search}`, signal };
  const template = await withClient(endpoint, (client) => client.json(templateSchema, ask));
  return template.cluster.secret ?? null;
}

export function createForeignPeers(ask: AskPeerId): ForeignPeers {
  let known: readonly string[] | null = null;
  let silent: readonly string[] = [];

  async function resolve(foreign: Foreign, signal: AbortSignal): Promise<string[]> {
    const given = foreign.bootstrapPeers;
    const unknown = given.filter((address) => peerIdOf(address) === null);
    const secret = unknown.length === 0 ? null : await secretOf(foreign, signal);
    const wrong: string[] = [];
    const found = await Promise.all(
      given.map(async (address) => {
        if (peerIdOf(address) !== null) return address;
        try {
          const key = secret !== null && secretPattern.test(secret) ? secret : null;
          return `${address}/p2p/${await ask(address, key, signal)}`;
        } catch (thrown) {
          signal.throwIfAborted();
          const why = errorText(thrown);
          wrong.push(`${address} did not report its peer id: ${why}`);
          return null;
        }
      }),
    );
    known = found.filter((address) => address !== null);
    silent = wrong;
    if (known.length === 0 && given.length > 0 && foreign.initUrl === undefined)
      throw new CauseError('dependency-down', `follow.bootstrapPeers: ${wrong.join('; ')}`);
    return [...known];
  }

  return {
    resolve,
    addresses: (foreign) => [
      ...(known ?? foreign.bootstrapPeers.filter((address) => peerIdOf(address) !== null)),
    ],
    silent: () => silent,
  };
}
