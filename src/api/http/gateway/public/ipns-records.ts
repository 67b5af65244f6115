/** Serves the signed IPNS record of a public name, never one that has expired or is outdated. */
import { hash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { ttlMs } from '#cluster/catalog/names/ipns-schedule.ts';
import { currentRecordOf, type NameRecord } from '#cluster/catalog/names/names.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import type { Exchange } from '../../server/route.ts';
import { formatTypes } from '../formats.ts';

/** A master signs the record a moment after a move. */
const signedMsMax: Ms = 2000;
const pollMs: Ms = 100;

export type SendRecord = (exchange: Exchange, key: string) => Promise<unknown>;

export function createRecordSender(
  publicName: (id: string) => Promise<NameRecord | null>,
): SendRecord {
  async function recordOf(id: string) {
    for (const endMs = performance.now() + signedMsMax; ; await wait(pollMs)) {
      const name = await publicName(id);
      if (name?.settings.ipns?.id !== id)
        throw new AgentError('not-found', `the name ${id} is not published here`);
      const record = currentRecordOf(name, Date.now());
      if (record !== null) return record;
      if (performance.now() > endMs)
        throw new AgentError('unavailable', `no master has signed the record of ${id}`);
    }
  }

  return async ({ request, reply }, key) => {
    const id = ipnsIdOf(key);
    if (id === null) throw wrongField('name', key, 'It takes an IPNS key such as k51...');
    const { base64, expiresAtMs } = await recordOf(id);
    const seconds = Math.floor(Math.min(ttlMs, expiresAtMs - Date.now()) / 1000);
    const etag = `"${hash('sha256', base64, 'base64url').slice(0, 22)}"`;
    reply.headers({ etag, vary: 'Accept', 'cache-control': `public, max-age=${seconds}` });
    if (request.headers['if-none-match'] === etag) return reply.code(304).send();
    return reply
      .header('content-disposition', `attachment; filename="${id}.ipns-record"`)
      .header('x-content-type-options', 'nosniff')
      .type(formatTypes['ipns-record'])
      .send(Buffer.from(base64, 'base64'));
  };
}
