/**
 * Simulated clients of names. They write and remove files through any node, repeat a request with
 * its key through another one, revoke their tokens, and change and remove names.
 */
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { EditOutcome } from '#base/wire/files/edit-message.ts';
import type { AttributedEdit } from '#base/wire/files/edit-protocol.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';
import { fenceOfAll } from '#cluster/catalog/names/edit-rows.ts';
import { writeName } from '#cluster/catalog/names/names.ts';
import { release } from '#cluster/catalog/pins/holds.ts';
import { isStoring } from '#replication/plan/observed.ts';
import { journal, scratchNames } from './edit-checks.ts';
import type { Fleet } from './fleet.ts';
import { blockOfFile } from './model-folders.ts';
import { changeInTurn } from './name-changes.ts';
import type { ReplicaProcess } from './replica-process.ts';

export interface EditRequest {
  readonly name: string;
  readonly file: string;
  readonly removes?: boolean;
  readonly hasKey?: boolean;
  readonly token?: string | null;
  /** On the machines' clocks. */
  readonly withinMs?: Ms;
}

export function attributedEditOf({
  file,
  removes,
  hasKey,
  token = null,
}: EditRequest): AttributedEdit {
  const cid = blockOfFile(file);
  return {
    changes: [removes ? { type: 'remove', path: file } : { type: 'put', path: file, cid, size: 1 }],
    blocks: removes ? [] : [{ cid, bytes: new Uint8Array() }],
    expectedVersion: null,
    mustStayPrivate: false,
    idempotency: hasKey ? { key: file, requestHash: file.padEnd(64, '0') } : null,
    token,
  };
}

/** `done` is never called if the forwarder's process ends. */
export function submitEdit(
  fleet: Fleet,
  forwarder: ReplicaProcess,
  request: EditRequest,
  done: (outcome: EditOutcome) => void = () => undefined,
): void {
  const { name, file, token = null, withinMs = 20_000 } = request;
  const onAnswer = name === journal ? fleet.edits.onAsked(file, token) : null;
  forwarder.editor.request(
    'edit',
    { name, edit: attributedEditOf(request), withinMs },
    (outcome) => {
      if (!outcome.ok) throw outcome.error;
      onAnswer?.(outcome.value);
      done(outcome.value);
    },
  );
}

export function revoke(fleet: Fleet, at: ReplicaProcess, token: string): void {
  const row = { index: apiTokenRows.index, key: apiTokenRows.prefix + token };
  const put = {
    type: 'index.put',
    ...row,
    value: { revokedAtMs: 1 },
    expectedVersion: null,
  } as const;
  at.propose({ type: 'batch', commands: [put] }, (result) => {
    if (result?.ok) fleet.edits.onRevoked(token, result.index);
  });
}

/** The commands with which `name rm` removes a name, as of the newest committed entry. */
export function removalOf(fleet: Fleet, name: string): SimpleCommand[] {
  const record = fleet.query('names.get', { name });
  if (record === null) return [];
  const cids = [...new Set(record.versions.map(({ cid }) => cid))];
  const released = fleet.query('holds.get', { cids }).flatMap((held) => release(held, { name }));
  return [...writeName(name, record, null), ...released, fenceOfAll];
}

export interface EditUsers {
  /** One random action. */
  act(): void;
  removeName(name: string): void;
}

export function createEditUsers(fleet: Fleet, prng: Prng): EditUsers {
  const { world } = fleet;
  let files = 0;
  let tokens = 0;

  function anyForwarder(): ReplicaProcess | null {
    const nodes = world.nodes.filter(
      (node) => node.admitted && node.state() === 'running' && isStoring(node.certificate.role),
    );
    return nodes.length === 0 ? null : fleet.processOf(prng.pick(nodes).id);
  }

  function ask(request: EditRequest): void {
    const forwarder = anyForwarder();
    if (forwarder !== null)
      submitEdit(fleet, forwarder, { ...request, withinMs: prng.pick([1000, 5000, 30_000]) });
  }

  function write(): void {
    files += 1;
    const token = prng.chance(0.3) ? `token${tokens}` : null;
    const request = { name: journal, file: `f${files}`, hasKey: prng.chance(0.3), token };
    ask(request);
    if (request.hasKey) world.queue.in(prng.range(0, 800), () => ask(request));
  }

  function removeName(name: string): void {
    const commands = removalOf(fleet, name);
    if (commands.length > 0) anyForwarder()?.propose({ type: 'batch', commands }, () => undefined);
  }

  function changeSettings(): void {
    const at = anyForwarder();
    const change = { name: journal, settings: { keep: files + 1 }, delayMs: prng.range(0, 400) };
    if (at !== null) changeInTurn(fleet, at, change);
  }

  function toggle(name: string): void {
    const file = prng.pick(['x', 'y']);
    const state = fleet.edits.record(name)?.versions[0].cid;
    ask({
      name,
      file,
      removes: state !== undefined && fleet.folders.filesOf(state).includes(file),
    });
  }

  function act(): void {
    const kind = prng.int(20);
    const forwarder = anyForwarder();
    if (kind < 10) for (let burst = prng.pick([1, 1, 4]); burst > 0; burst--) write();
    else if (kind < 16) toggle(prng.pick(scratchNames));
    else if (kind < 17) changeSettings();
    else if (kind < 18) removeName(prng.pick(scratchNames));
    else if (kind < 19 && forwarder !== null) revoke(fleet, forwarder, `token${tokens++}`);
    else {
      // The leader does this for tickets that are old. Here they may be in use.
      const fence = { type: 'edit.fence', leases: 0, tickets: world.log.history().length } as const;
      forwarder?.propose(fence, () => undefined);
    }
  }

  return { act, removeName };
}
