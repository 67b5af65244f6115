/**
 * Contenders for one lock, and the leaders' take-overs, on the real rules and the simulated log.
 * Requests and answers may be held up for seconds, as by a frozen agent. The check reads true time.
 */
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import { lockRows } from '#base/wire/fleet/lock.ts';
import {
  fenceOf,
  type LockChange,
  type LockRow,
  planGrant,
  planRelease,
  planRenewal,
} from '#fleet/locks/rules/changes.ts';
import { createTakeOverWatch, type TakeOverWatch } from '#fleet/locks/rules/take-over.ts';
import { timetableOf } from '#fleet/locks/rules/timetable.ts';
import { SimFailure } from './failure.ts';
import { createSimProposer } from './proposer.ts';
import { openCatalogView } from './replication/catalog-view.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

const name = 'job';
const epoch = 1;
/** So few that a stale command often names the right slot, and only its version stops it. */
const slots = 2;
const pollMs: Ms = 300;

export interface Contender {
  readonly ttlMs: Ms;
  /** @default 0 */
  readonly holdMs?: Ms;
  /** The rate of its clock. */
  readonly rate: number;
  /** How long its next job would run. */
  readonly jobMs: () => Ms;
  /** How long the next step of a request is held up. */
  readonly delayMs: () => Ms;
  /** How long it waits before it renews, as a multiple of the usual time. @default 1 */
  readonly tardiness?: () => number;
}

export interface LockUsers {
  add(contender: Contender): void;
  readonly tally: { started: number; interrupted: number };
  close(): void;
}

interface Job {
  readonly fence: number;
  readonly doneMs: Ms;
  readonly holdEndMs: Ms;
  /** In true time. The job ignores SIGTERM. */
  killedMs: Ms;
}

export function startLockUsers(world: World, prng: Prng): LockUsers {
  const { queue } = world;
  const catalog = openCatalogView(world.log);
  const tally = { started: 0, interrupted: 0 };
  let last: Job | null = null;

  const rowAt = (node: SimNode): LockRow | null =>
    lockRows.read(catalog.query(node.catalog.appliedIndex(), 'index.get', lockRows.at(name)));

  function begin(job: Job): void {
    const nowMs = queue.nowMs();
    const fail = (check: string, detail: string): never => {
      throw new SimFailure('correctness', check, detail, nowMs);
    };
    if (last !== null && Math.min(last.doneMs, last.killedMs) > nowMs)
      fail('two-jobs', `the job of fence ${job.fence} starts while that of ${last.fence} runs`);
    if (last !== null && last.holdEndMs > nowMs)
      fail('hold', `the job of fence ${job.fence} starts within the hold of ${last.fence}`);
    if (last !== null && job.fence <= last.fence)
      fail('fence', `fence ${job.fence} follows ${last.fence}`);
    last = job;
    tally.started += 1;
  }

  function watchFrom(node: SimNode): void {
    const proposer = createSimProposer(world, prng.fork(), () => [node]);
    let reign: { readonly term: number; readonly watch: TakeOverWatch } | null = null;
    function round(): void {
      queue.in(500, round);
      if (node.state() !== 'running' || node.core()?.mayAct(node.now()) == null) return;
      const { monoMs } = node.now();
      if (reign?.term !== node.term())
        reign = { term: node.term(), watch: createTakeOverWatch(monoMs) };
      const row = rowAt(node);
      for (const end of reign.watch.due(row ? [row] : [], { monoMs, reachedWallMs: queue.nowMs() }))
        queue.in(prng.pick([0, 0, 3000]), () => proposer.run(end, 5, () => undefined));
    }
    round();
  }

  function add({ ttlMs, holdMs = 0, rate, jobMs, delayMs, tardiness = () => 1 }: Contender): void {
    const proposer = createSimProposer(world, prng.fork(), () => world.nodes);
    const { renewMs, termMs, killMs } = timetableOf(ttlMs);

    /** `done` gets the index of the applied command, or null. */
    function request(
      plan: (row: LockRow | null) => Command | null | undefined,
      done: (index: number | null) => void,
    ): void {
      queue.in(delayMs(), () => {
        const node = proposer.pick();
        const command = node && plan(rowAt(node));
        if (!command) return done(null);
        queue.in(delayMs(), () =>
          proposer.run(command, 3, (result) =>
            queue.in(delayMs(), () => done(result?.ok ? result.index : null)),
          ),
        );
      });
    }

    function renew(job: Job): void {
      const sentMs = queue.nowMs();
      if (sentMs >= Math.min(job.doneMs, job.killedMs)) {
        if (job.killedMs < job.doneMs) tally.interrupted += 1;
        request((row) => planRelease(row, job.fence, queue.nowMs()), contend);
        return;
      }
      request(
        (row) => planRenewal(row, job.fence, epoch)?.command,
        (index) => {
          const isRenewed = index !== null && queue.nowMs() < job.killedMs;
          if (isRenewed) job.killedMs = sentMs + killMs / rate;
          queue.in(isRenewed ? tardiness() * renewMs : 100, () => renew(job));
        },
      );
    }

    function contend(): void {
      const wish = { holder: prng.hex(8), node: '', sinceMs: 0, ttlMs, epoch };
      queue.in(prng.range(1, pollMs), () => {
        const sentMs = queue.nowMs();
        const holdEndMs = sentMs + holdMs;
        let grant: LockChange | null = null;
        const plan = (row: LockRow | null) => {
          grant = row === null ? planGrant(name, { ...wish, holdEndMs }, prng.int(slots)) : null;
          return grant?.command;
        };
        request(plan, (index) => {
          const nowMs = queue.nowMs();
          if (index === null || grant === null || nowMs - sentMs >= termMs / rate) return contend();
          const fence = fenceOf(grant.rowAt(index));
          const job = {
            fence,
            holdEndMs,
            doneMs: nowMs + jobMs(),
            killedMs: sentMs + killMs / rate,
          };
          begin(job);
          queue.in(Math.min(tardiness() * renewMs, job.doneMs - nowMs), () => renew(job));
        });
      });
    }
    contend();
  }

  world.nodes.forEach(watchFrom);
  return { add, tally, close: catalog.close };
}
