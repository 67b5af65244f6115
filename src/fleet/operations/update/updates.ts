/**
 * The agent's part in an automatic update. Before the restart it takes the turn. After it, the
 * agent that then runs, new or old, reports the outcome and only then gives up the turn. None of
 * this depends on the command that asked for the update.
 */

import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { ownProgram, ownRelease } from '#base/system/release.ts';
import { timeText } from '#base/system/time-text.ts';
import { version } from '#base/system/version.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Reason } from '../api.ts';
import type { UpdateHooks, UpdateRequest, Updates } from './api.ts';
import { withOutcome, withoutRejection } from './cluster-record.ts';
import { outcomeOfAttempt, stateAtStart } from './outcome.ts';
import { createUpdateRecordStore } from './record-store.ts';
import {
  type Attempt,
  processMarkOf,
  programStampOf,
  readStaged,
  readState,
  releaseText,
  trialVariable,
  type UpdateState,
  writeState,
} from './state.ts';
import { createTurn, type TurnDeps } from './turn.ts';

export interface UpdatesDeps extends TurnDeps {
  readonly node: TurnDeps['node'] & Pick<Node, 'replica' | 'stores'>;
  readonly data: string;
  /** null where the process can't replace itself. */
  readonly hooks: UpdateHooks | null;
  readonly readiness: () => {
    readonly unmet: readonly string[];
    readonly mode: 'normal' | 'degraded';
  };
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface RunningUpdates extends Updates {
  /** Called about once a second. */
  round(): void;
  /** Whether an update still needs the stop reservation. */
  holdsTurn(): boolean;
  /** Whether this is a release on trial that has passed, and so starts again at once. */
  passedTrial(): boolean;
}

const eventOf = {
  updated: 'updated',
  'rolled-back': 'update-rolled-back',
  failed: 'update-failed',
} as const;

export function createUpdates(deps: UpdatesDeps): RunningUpdates {
  const { node, data, hooks, event } = deps;
  const store = createUpdateRecordStore(node);
  const turn = createTurn(deps, store);
  const exclusive = createMutex();
  const isTried = process.env[trialVariable] === 'tried';
  const startedMs: Ms = performance.now();
  const report = (error: unknown): void => deps.onFailure('the state of updates', error);

  function stored(): UpdateState | null {
    try {
      return readState(data);
    } catch (thrown) {
      report(thrown);
      return null;
    }
  }

  const found = stored();
  const installed =
    found !== null && ownRelease !== null
      ? { ...found.installed, stamp: programStampOf(found.installed.program) }
      : { node: process.execPath, program: ownProgram, version, stamp: programStampOf(ownProgram) };
  const empty = { current: null, previous: null, superseded: null, attempt: null, last: null };
  let state: UpdateState = { installed, ...empty };
  if (found !== null) state = isTried ? found : stateAtStart(found, ownRelease, installed);
  let isSaved = isTried || found === null || JSON.stringify(found) === JSON.stringify(state);
  let leaderAfterMs: Ms | null = null;
  let isRestarting = false;
  let isBusy = false;

  /** A failed write is repeated in later rounds, so that a full disk does not keep the turn. */
  async function save(next: UpdateState): Promise<void> {
    state = next;
    isSaved = false;
    await writeState(data, state);
    isSaved = true;
  }

  async function conclude(attempt: Attempt): Promise<void> {
    const { unmet, mode } = deps.readiness();
    const runsMs = performance.now() - startedMs;
    if (mode === 'normal') leaderAfterMs ??= runsMs;
    // A content thread that never starts must not keep the turn from the other members.
    const awaited = unmet.filter((name) => name !== 'content' || runsMs < attempt.readyMs);
    if (awaited.length > 0 || leaderAfterMs === null) return;
    const last = outcomeOfAttempt(attempt, ownRelease, leaderAfterMs, !unmet.includes('content'));
    const { name, votes } = node.certificate();
    if (votes) await store.change((record) => withOutcome(record, name, last, deps.wallMs()));
    const { release, from } = attempt;
    const { result, detail } = last;
    event(eventOf[result], { release: release.id, version: release.version, from, detail });
    await save({ ...state, attempt: null, last });
  }

  async function settle(): Promise<void> {
    if (!isSaved) await save(state).catch(report);
    if (state.attempt !== null && !isRestarting) await conclude(state.attempt);
  }

  function ownObjection(release: string): Reason | null {
    const { attempt, last } = state;
    if (attempt !== null) return { code: 'turn', detail: 'this node is updating' };
    // A leecher's rejection is recorded only here.
    if (node.certificate().votes || last?.result !== 'rolled-back' || last.release.id !== release)
      return null;
    const detail = `this node rejected ${releaseText(last.release)}: ${last.detail}`;
    return { code: 'rejected', detail };
  }

  async function begin(request: UpdateRequest): Promise<readonly Reason[]> {
    if (hooks === null)
      throw new AgentError('not-built', 'the agent cannot restart itself on this platform');
    await hooks.check();
    const own = ownObjection(request.release);
    const early = own === null ? await turn.check(request) : [own];
    if (early.length > 0 || request.dryRun) return early;
    const staged = readStaged(data);
    if (staged?.release.id !== request.release)
      throw new AgentError('not-found', "that release is not staged; run 'bellwether update' here");
    const owner = processMarkOf(process.pid);
    const attempt = { ...staged, from: version, owner, child: null, verdict: null, detail: '' };
    // Saved first, so that the next start gives the turn back if this process is killed.
    await writeState(data, { ...state, attempt }).catch((cause: unknown) => {
      throw new AgentError('disk-full', `the update can't be recorded: ${errorText(cause)}`);
    });
    state = { ...state, attempt };
    const reasons = await turn.take(request, staged.readyMs + staged.settleMs);
    // After an unknown outcome the turn may be ours. The attempt stays, and its report ends it.
    if (reasons.some(({ code }) => code === 'outcome-unknown')) return reasons;
    if (reasons.length > 0) await save({ ...state, attempt: null });
    else {
      isRestarting = true;
      hooks.restart();
    }
    return reasons;
  }

  return {
    begin: (request) => exclusive(() => begin(request)),
    round: () => {
      if (isTried || isBusy || (isSaved && state.attempt === null)) return;
      isBusy = true;
      exclusive(settle)
        .catch(report)
        .finally(() => {
          isBusy = false;
        });
    },
    holdsTurn: () => state.attempt !== null,
    passedTrial: () => isTried && stored()?.attempt?.verdict === 'passed',
    failed: (detail) =>
      event('update-failed', { release: null, version: null, from: version, detail }),
    retry: (release) =>
      exclusive(async () => {
        if (node.certificate().votes)
          await store.change((record) => withoutRejection(record, release, deps.wallMs()));
        else if (state.attempt === null && state.last?.release.id === release)
          await save({ ...state, last: null });
      }),
    status: async () => {
      const record = await store.local();
      const { last } = state;
      return {
        version,
        release: ownRelease,
        updating: record.turn?.node ?? null,
        releases: record.releases.map(({ id, version, state, node, atMs, detail }) => {
          return { id, version, state, node, at: timeText(atMs), detail };
        }),
        last: last && { ...last.release, result: last.result, detail: last.detail },
      };
    },
  };
}
