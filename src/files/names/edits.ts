/**
 * Edits a name in place. This operation checks the caller and the changes, and makes their content
 * ready. The step machine in src/files/names/edit/ does the rest.
 */
import type { AsyncLocalStorage } from 'node:async_hooks';
import { hash } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { within } from '#base/system/deadline.ts';
import { errorCodeOf } from '#base/wire/encoding/frame.ts';
import {
  changesMax,
  type Edit,
  type EditOutcome,
  type TreeChange,
} from '#base/wire/files/edit-message.ts';
import type {
  AttributedEdit,
  Take,
  Taken,
  TurnGranted,
  TurnWanted,
} from '#base/wire/files/edit-protocol.ts';
import { apiTokenId } from '#base/wire/trust/api-token.ts';
import type { Rights } from '#cluster/access/api.ts';
import type { Made } from '#cluster/catalog/names/edit-rows.ts';
import { currentCallerCheck } from '#cluster/replica/caller-check.ts';
import { readNames } from '#content/ipld/entry-path.ts';
import { versionReferenceOf } from '#content/ipld/name-reference.ts';
import type { ObjectFacts } from '#content/ipld/objects/object-node.ts';
import { latestRead } from '../pins/api.ts';
import { checkEditor } from '../pins/rights.ts';
import type { NameDeps } from './api.ts';
import type { NameChange } from './changes.ts';
import { logMsMax, type OwnTurn } from './edit/api.ts';
import { batchBytesMax, bytesOfEdit } from './edit/queue.ts';
import { checkEdit } from './edit/rules.ts';
import {
  createStaging,
  type EditContent,
  type StagingStore,
  type StagingTarget,
  stagingTargetOf,
} from './edit-content.ts';
import { createDamageNotes } from './edit-damage.ts';
import { type EditDriver, startEditDriver } from './edit-driver.ts';
import { type ShortageFinding, shortageFindings } from './edit-findings.ts';
import { createSecretWatch } from './edit-secrets.ts';
import { createLeaseStaging } from './edit-uploads.ts';

/** Limits the edits in progress on this node. Each buffers up to 1 MiB, and most far less. */
const activeMax = 1024;
/** A holder may have to fetch the name first. */
const timeoutMsDefault: Ms = 60_000;
/** How long a stopping agent waits for the edits that it has taken. */
const finishMs: Ms = 2000;

type Put = Extract<TreeChange, { type: 'put' }>;

export type FileChange =
  | Exclude<TreeChange, Put>
  | (Omit<Put, 'cid' | 'size' | 'isObject'> & {
      readonly content: EditContent;
      /** Makes it an S3 object. It is called once the content has arrived. */
      readonly describe?: () => Promise<ObjectFacts>;
    });

export interface NameEdit
  extends Omit<NameChange, 'timeoutMs'>,
    Pick<Edit, 'bucket' | 'completes'> {
  /** Counts from when the content has arrived. */
  readonly timeoutMs?: Ms | undefined;
  /** With a key, the edit is made once, and a repeat gets the first answer. */
  readonly idempotencyKey?: string | null;
  /** Lets the edit link content from elsewhere into a public name, which makes that public. */
  readonly confirmPublic?: boolean | undefined;
  /** Ends the wait for the copies of an upload. */
  readonly signal?: AbortSignal;
}

export interface Edits {
  /** Makes all of the changes or none. Resolves once this node has applied the new version. */
  edit(caller: Rights, change: NameEdit, changes: readonly FileChange[]): Promise<Made>;
  /** Applies the edits that another node has forwarded. */
  take(request: Take): Promise<Taken>;
  takeTurn(turn: OwnTurn): Promise<unknown>;
  endTurn(turn: OwnTurn): void;
  serveTurn(request: TurnWanted): Promise<TurnGranted>;
  /** The names whose writes get too few copies, for this node's health. */
  findings(): ShortageFinding[];
  /** Refuses further edits, and waits a moment for those that are under way. */
  finish(): Promise<void>;
}

function checkChanges(changes: readonly FileChange[]): void {
  if (changes.length === 0 || changes.length > changesMax)
    throw new AgentError('bad-request', `an edit has 1 to ${changesMax} changes`);
  for (const change of changes)
    for (const path of 'path' in change ? [change.path] : [change.from, change.to]) readNames(path);
}

/** An earlier version counts as outside, because it may be from before the name was public. */
function linksOutside(name: string, change: FileChange): boolean {
  if (change.type !== 'put' || !('source' in change.content) || change.content.isOwn) return false;
  const source = versionReferenceOf(change.content.source);
  return source?.name !== name || source.version !== undefined;
}

function attributed(
  caller: Rights,
  { name, idempotencyKey: key = null }: NameEdit,
  edit: Edit,
): AttributedEdit {
  const request = (): string => JSON.stringify(['edit', name, edit.changes, edit.expectedVersion]);
  const idempotency = key === null ? null : { key, requestHash: hash('sha256', request(), 'hex') };
  return { ...edit, idempotency, token: apiTokenId.test(caller.id) ? caller.id : null };
}

/** `outsideRequest` runs work without the context of a request, such as the check of its token. */
export function createEdits(
  deps: NameDeps,
  stop: AbortSignal,
  outsideRequest: ReturnType<typeof AsyncLocalStorage.snapshot>,
): Edits {
  const withDamage = createDamageNotes(deps);
  const submitted = new Set<Promise<unknown>>();
  let running: EditDriver | undefined;
  let active = 0;
  let isFinishing = false;

  function driver(): EditDriver {
    if (isFinishing) throw new AgentError('unavailable', 'the agent is stopping');
    running ??= outsideRequest(startEditDriver, deps, stop);
    return running;
  }

  const machine: Pick<EditDriver, 'request' | 'post'> = {
    request: async (name, args) => outsideRequest(() => driver().request(name, args)),
    post: (event) => outsideRequest(() => running?.post(event)),
  };

  function tracked<T>(work: Promise<T>): Promise<T> {
    submitted.add(work);
    return work.finally(() => submitted.delete(work));
  }

  async function stage(
    change: NameEdit,
    changes: readonly FileChange[],
    stagingStore: StagingStore,
  ): Promise<Edit> {
    const { name, expectedVersion = null, timeoutMs = logMsMax } = change;
    const mustStayPrivate = !change.confirmPublic && changes.some((one) => linksOutside(name, one));
    const { bucket, completes } = change;
    const s3Fields = { ...(bucket && { bucket }), ...(completes && { completes }) };
    const preconditions = { expectedVersion, mustStayPrivate, ...s3Fields };
    async function readTarget(): Promise<StagingTarget> {
      const { value: record } = await deps.query('names.get', { name }, latestRead(timeoutMs));
      // The edit is checked again in its turn. Here that saves an upload that would be refused.
      if (!change.idempotencyKey) checkEdit(name, record, preconditions);
      return stagingTargetOf(deps, name, record);
    }
    const staging = createStaging(deps, stagingStore, readTarget);
    const isPublic = async (): Promise<boolean> =>
      (await deps.query('names.get', { name }, latestRead(timeoutMs))).value?.settings.public ===
      true;
    const secrets = createSecretWatch(deps, isPublic, change.allowSecret);
    const staged: TreeChange[] = [];
    for (const one of changes) {
      if (one.type !== 'put') {
        staged.push(one);
        continue;
      }
      const { content, describe, ...put } = one;
      // S3 has no way to confirm, and its clients store backups and keys on purpose.
      const linked = await staging.stage(bucket ? content : await secrets.watch(put.path, content));
      const { cid, size } = describe ? staging.wrap(linked, await describe()) : linked;
      staged.push({ ...put, cid: `${cid}`, size, ...(describe && { isObject: true }) });
    }
    preconditions.mustStayPrivate ||= secrets.hasSuspects();
    const edit = { ...preconditions, changes: staged, blocks: staging.blocks };
    if (bytesOfEdit(edit) > batchBytesMax)
      throw new AgentError('too-large', 'the paths of this edit are too long; split it');
    return edit;
  }

  async function make(
    caller: Rights,
    change: NameEdit,
    changes: readonly FileChange[],
  ): Promise<EditOutcome> {
    const { name, timeoutMs = timeoutMsDefault, signal = stop } = change;
    const stagingStore = createLeaseStaging(deps, machine, { timeoutMs, signal });
    try {
      const edit = await stage(change, changes, stagingStore);
      // The entry of an edit checks for a revocation.
      await currentCallerCheck()?.();
      const args = { name, edit: attributed(caller, change, edit), withinMs: timeoutMs };
      return await tracked(machine.request('edit', args));
    } finally {
      await outsideRequest(stagingStore.end);
    }
  }

  return {
    take: (request) => tracked(machine.request('take', request)),
    findings: () => shortageFindings(running?.shortages() ?? []),
    takeTurn: (turn) => machine.request('takeTurn', turn),
    endTurn: (turn) => machine.post({ type: 'turn-ended', ...turn }),
    serveTurn: (request) => machine.request('serveTurn', request),
    edit: async (caller, change, changes) => {
      const isLinking = changes.some((one) => linksOutside(change.name, one));
      checkEditor(caller, change.name, isLinking);
      checkChanges(changes);
      if (active >= activeMax)
        throw new AgentError('overloaded', `${activeMax} edits are under way already; try later`);
      active += 1;
      const outcome = await make(caller, change, changes).finally(() => {
        active -= 1;
      });
      if ('cid' in outcome) return outcome;
      const message = await withDamage(change.name, outcome.message);
      throw new ProblemError(errorCodeOf(outcome.code), message, outcome.members);
    },
    finish: async () => {
      isFinishing = true;
      await Promise.allSettled([within(finishMs, 'edits', Promise.allSettled(submitted))]);
    },
  };
}
