/** Replaces `@NAME[/path]` in a request with what it stands for. Other text passes unchanged. */

import type { Ms } from '../../base/brand.ts';
import { ProblemError } from '../../base/problem-error.ts';
import type { NameRecord } from '../../catalog/names.ts';
import { cidOf } from '../../content/formats/cid-reference.ts';
import { isName, nameReferenceOf } from '../../content/formats/name-reference.ts';
import type { Agent } from '../../http/agent.ts';
import { timeoutMsDefault } from '../../http/server/fields.ts';
import { resolvePinPath } from '../pins/path.ts';

export interface Reading {
  readonly consistency: 'local' | 'linearizable';
  readonly timeoutMs: Ms;
}

export const localRead: Reading = { consistency: 'local', timeoutMs: timeoutMsDefault };

/** A write must not act on a version that the name has left. */
export const beforeWrite = (timeoutMs: Ms): Reading => ({ consistency: 'linearizable', timeoutMs });

export const noName = (name: string, more = {}): ProblemError =>
  new ProblemError('not-found', `no name ${name}; 'bellwether name ls' lists them`, more);

export async function existingName(
  agent: Pick<Agent, 'query'>,
  name: string,
  how: Reading,
): Promise<NameRecord> {
  const { value } = await agent.query('names.get', { name }, how);
  if (value === null) throw noName(name);
  return value;
}

/** Gives `CID[/path]`. */
export async function resolveName(
  agent: Pick<Agent, 'query'>,
  text: string,
  how: Reading = localRead,
): Promise<string> {
  const reference = nameReferenceOf(text);
  if (reference === null) return text;
  return (await existingName(agent, reference.name, how)).versions[0].cid + reference.path;
}

/** Gives the CID at the path, for the places that take no path. */
export async function resolveToCid(
  agent: Pick<Agent, 'query' | 'block'>,
  text: string,
  how: Reading = localRead,
): Promise<string> {
  const resolved = await resolveName(agent, text, how);
  if (resolved === text) return text;
  return cidOf(await resolvePinPath(agent, resolved));
}

/** Users' own graph nodes may begin with `@` too, so only an existing name is replaced. */
export async function resolveGraphNode(
  agent: Pick<Agent, 'query'>,
  node: string,
  how: Reading,
): Promise<string> {
  const [, name = '', path = ''] = /^@([^/]+)(.*)$/s.exec(node) ?? [];
  const record = isName(name) ? (await agent.query('names.get', { name }, how)).value : null;
  return record === null ? node : record.versions[0].cid + path;
}
