/** Stores a CAR as the next version of a name. One log entry pins it and moves the name. */

import { present } from '../../base/assert.ts';
import { AgentError } from '../../base/error.ts';
import { copiesOf } from '../../catalog/pin-request.ts';
import type { Agent } from '../../http/agent.ts';
import type { AddOptions } from '../../replication/add.ts';
import { requestIndexing } from '../../search/plan/rows.ts';
import { holdsOf } from '../pins/held-pins.ts';
import {
  type Change,
  checkNewName,
  checkVersion,
  type Moved,
  moveName,
  type Wanted,
} from './changes.ts';
import { beforeWrite, localRead } from './resolve.ts';

export interface Upload {
  /** Without them, a version gets the copies of the one before it. */
  readonly min: number | undefined;
  readonly max: number | undefined;
  readonly index: boolean;
  /** The size of the whole version, with what the CAR leaves out. */
  readonly bytes: number | undefined;
  readonly settings: Wanted;
}

export async function addVersion(
  agent: Agent,
  change: Change,
  upload: Upload,
  car: AsyncIterable<Uint8Array>,
): Promise<Moved> {
  const { name } = change;
  const { value: old } = await agent.query('names.get', { name }, beforeWrite(change.timeoutMs));
  // The move checks these again. Here they save an upload that would be refused.
  checkVersion(change, old);
  if (old === null) await checkNewName(agent);
  const before = old && (await holdsOf(agent, old.versions[0].cid, localRead)).pin;
  let moved: Moved | null = null;

  const commit: AddOptions['commit'] = async ([put, ...rest], propose) => {
    if (put?.type !== 'pin.put' || rest.some(({ type }) => type === 'pin.put'))
      throw new AgentError('bad-request', 'the CAR has several roots, but a version is one CID');
    const { settings } = upload;
    const move = { ...change, settings, request: null, propose, target: () => put.cid };
    moved = await moveName(agent, { ...move, added: [put, ...rest] });
    return { ok: true, index: moved.index, version: moved.version, value: null };
  };

  await agent.addCar(car, {
    name,
    ...copiesOf(upload, before ?? agent.copiesDefault),
    on: before?.on,
    bytesTotal: upload.bytes ?? null,
    idempotencyKey: null,
    alongside: upload.index && agent.search().isEnabled ? requestIndexing : undefined,
    replaces: before?.cid,
    commit,
  });
  return present<Moved>(moved, 'the move of a committed add');
}
