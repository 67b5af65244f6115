/** Reads a daemon's API credentials, and reports a daemon that refuses them. */
import { readFileSync } from 'node:fs';
import { AgentError, errorText } from '#base/error.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { Finding } from './api.ts';
import type { Endpoint } from './daemon-client.ts';
import type { DaemonOptions } from './options.ts';

export function readSecret(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch (cause) {
    throw new AgentError('bad-request', `${file} can't be read: ${errorText(cause)}`, { cause });
  }
}

/** The value of the `Authorization` header. Throws if the file cannot be read. */
export function authorizationOf({ auth }: DaemonOptions): string | null {
  if (auth === undefined || auth === 'none') return null;
  const secret = readSecret(auth.file);
  if (auth.type === 'bearer') return `Bearer ${secret}`;
  return `Basic ${Buffer.from(secret).toString('base64')}`;
}

/** A managed daemon's endpoint. If the file is unreadable, the probe reports the refusal. */
export function managedEndpoint(url: string, options: DaemonOptions): Endpoint {
  try {
    return { url, authorization: authorizationOf(options), tls: null };
  } catch {
    return { url, authorization: null, tls: null };
  }
}

/**
 * Turns a 401 or 403 into a finding, because the daemon answers and a restart would not help.
 * Rethrows any other error. `peerId` is null for an external daemon.
 */
export function refusalFinding(
  thrown: unknown,
  type: DaemonType,
  peerId: string | null,
  source = `daemons.${type}.auth`,
): Finding {
  if (!(thrown instanceof AgentError) || thrown.code !== 'unauthorized') throw thrown;
  const text = `it refuses the agent's credentials; check ${source} (${thrown.message})`;
  return {
    ready: true,
    version: null,
    detail: text,
    progress: null,
    facts: { peer_id: peerId },
    problems: [{ code: 'unauthorized', text }],
  };
}
