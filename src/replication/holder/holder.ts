/** Wires together a node's duties as a holder: its pin tracker, its scrub and its reports. */
import { join } from 'node:path';
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import { isVoteless } from '../../consensus/voter-liveness.ts';
import type { ContentEngine } from '../../content/api.ts';
import { writeDurably } from '../../system/durable-file.ts';
import { readStoredJson } from '../../system/stored-file.ts';
import type { Report, ReportAnswer } from '../../wire/node-message.ts';
import type { Adding } from '../add.ts';
import type { ReplicationDeps } from '../api.ts';
import { summarized } from '../event-groups.ts';
import { createExceptions } from './exceptions.ts';
import { createPinTracker } from './pin-tracker.ts';
import { createReporter } from './reporter.ts';
import { createScrub, type ScrubState, scrubStateSchema } from './scrub.ts';

const readIndexTimeoutMs: Ms = 5000;
/** Copies that are dropped within this time share their events. */
const forgottenGatherMs: Ms = 100;

export interface HolderParts {
  readonly engine: ContentEngine;
  readonly adding: Adding;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly holdsContent: () => boolean;
  readonly deliver: (leader: PeerId, report: Report) => Promise<ReportAnswer>;
  readonly onAnswer: (answer: ReportAnswer) => void;
}

export function createHolder(deps: ReplicationDeps, parts: HolderParts) {
  const { node, onFailure } = deps;
  const { self, replica, directory, leadership } = node;
  const { engine, query } = parts;
  const scrubFile = join(deps.folder.contentDir, 'scrub.json');
  const forgotten: { cid: CidText; reason: string }[] = [];

  function reportForgotten(): void {
    for (const [first, count] of summarized(forgotten.splice(0), ({ reason }) => reason))
      deps.event('copy-forgotten', { ...first, ...count });
  }

  /** The file holds only a position, so the scrub starts again without it. */
  function loadScrub(): ScrubState | null {
    try {
      return readStoredJson(scrubFile, scrubStateSchema);
    } catch (thrown) {
      onFailure("the scrub's position was not read", asAgentError(thrown));
      return null;
    }
  }

  const exceptions = createExceptions((cid, status) => reporter.exceptionChanged(cid, status));
  const tracker = createPinTracker({
    self,
    engine,
    query,
    exceptions,
    adding: parts.adding,
    appliedIndex: node.stores.catalog.appliedIndex,
    paused: deps.paused,
    caughtUp: () => replica.read(readIndexTimeoutMs),
    onHeld: (copy) => reporter.copyChanged(copy.cid, copy),
    onVouched: () => reporter.hurry(),
    onForgotten: (cid, reason) => {
      reporter.copyChanged(cid, null);
      if (forgotten.push({ cid, reason }) === 1) setTimeout(reportForgotten, forgottenGatherMs);
    },
    onFailure,
  });
  const scrub = createScrub({
    engine,
    periodMs: deps.config.content.scrubPeriodMs,
    wallMs: () => deps.clock.wallMs(),
    total: async () =>
      ((await query('allocations.count', { peer: self })) as { count: number }).count,
    load: loadScrub,
    save: (state) => writeDurably(scrubFile, JSON.stringify(state)),
    onUrgency: () => reporter.hurry(),
    onFailure,
  });
  const reporter = createReporter({
    ...parts,
    incarnation: deps.incarnation,
    exceptions: exceptions.all,
    through: () => (scrub.isUrgent() ? null : tracker.through()),
    epoch: () => node.member.epoch,
    // A node that takes no more entries misses new pins. It stops reporting, so that it is
    // replaced.
    leader: () => (isVoteless(replica.status().cannotLeadReason) ? null : leadership.view().leader),
    members: () => directory.configuration().members.length,
    onAnswer: (answer) => {
      parts.onAnswer(answer);
      tracker.release(answer.released);
    },
    onFailure,
  });

  return {
    tracker,
    scrub,
    start: (): void => {
      engine.onPinChange((status) => {
        reporter.copyChanged(status.cid, status);
        tracker.noticed(status);
      });
      for (const part of [reporter, tracker, scrub]) part.start();
    },
    stop: async (): Promise<void> => {
      await Promise.all([tracker.stop(), reporter.stop(), scrub.stop()]);
      reportForgotten();
    },
    leaderChanged: (): void => {
      // The previous leader's releases are not valid under the new one.
      tracker.release([]);
      reporter.leaderChanged();
    },
  };
}
