/** The switch to a new chain store, against a model of Lotus and of the note in its repository. */
import { expect, test } from 'vitest';
import {
  f3Warning,
  giveUpSwitch,
  type RenewalStage,
  type SwitchFacts,
  startSwitch,
  stepSwitch,
} from '#fleet/filecoin/rules/switch-steps.ts';

const snapshotHeight = 100;

interface Story {
  /** What Lotus reports on the new store, by the seconds since it has first answered. */
  readonly chainAt?: (seconds: number) => SwitchFacts['chain'];
  readonly importFails?: boolean;
  readonly isServing?: boolean;
  readonly discardsOld?: boolean;
  /** The operator stops Lotus at this stage. */
  readonly stopsAt?: RenewalStage;
  /** The agent restarts before this step. */
  readonly killAt?: number;
}

const chainOf = (state: string, height: number, isMoving = true) => ({ state, height, isMoving });
const following = (seconds: number) => chainOf('synced', snapshotHeight + seconds);

function play(story: Story) {
  const { chainAt = following, discardsOld = false, isServing = true } = story;
  const note = { height: snapshotHeight, discardsOld };
  let stage: RenewalStage | null = 'ready';
  /** The steps until the process answers. */
  let startingSteps = 0;
  let isRestartDue = false;
  let isWanted = true;
  let seconds = 0;
  let deletesSnapshot = false;
  let state = startSwitch(note);
  for (let count = 0; count < 1000; count++) {
    if (count === story.killAt) state = startSwitch(note);
    isWanted &&= stage !== story.stopsAt;
    const isFailing: boolean = story.importFails === true && stage === 'import';
    const facts: SwitchFacts = {
      elapsedMs: 1000,
      stage,
      isWanted,
      isRunning: isWanted && startingSteps === 0 && !isFailing,
      takesRestart: !isRestartDue,
      isServing,
      alert: isFailing && startingSteps === 0 ? 'Lotus failed' : null,
      chain: stage === 'trial' ? chainAt(seconds++) : null,
      epochMs: 1000,
    };
    const step = stepSwitch(state, facts);
    const { action } = step;
    state = step.state;
    if (action.type === 'keep-new') return { end: 'done', stage, seconds, deletesSnapshot };
    if (action.type === 'fail') return { end: action.why, stage, seconds, deletesSnapshot };
    startingSteps = Math.max(0, startingSteps - 1);
    if (isRestartDue) {
      stage = stage === 'ready' ? 'import' : stage === 'delete-new' ? null : stage;
      startingSteps = 3;
    }
    isRestartDue = action.type === 'restart';
    if (action.type === 'note-imported') stage = 'trial';
    if (action.type !== 'go-back') continue;
    deletesSnapshot ||= action.deletesSnapshot;
    if (stage === 'ready' || (stage === 'trial' && discardsOld)) stage = null;
    else if (!discardsOld && stage !== null) stage = 'delete-new';
  }
  return expect.unreachable('the switch does not end');
}

const returned = (why: string) => ({
  end: expect.stringMatching(new RegExp(`${why}.*\\. Lotus runs on its old chain store$`)),
  stage: null,
  deletesSnapshot: true,
});

test('it is done once the node has been synced on new blocks for an epoch and four seconds', () => {
  expect(play({})).toEqual({ end: 'done', stage: 'trial', seconds: 7, deletesSnapshot: false });
});

test.for([
  ['has validated no new block', () => chainOf('synced', snapshotHeight)],
  ['is behind', () => chainOf('behind', snapshotHeight, false)],
  ['is on a fork', (seconds: number) => chainOf('forked', snapshotHeight + seconds)],
  ['does not answer', () => null],
  [
    'is on a fork',
    (seconds: number) => (seconds < 6 ? following(seconds) : chainOf('forked', 200)),
  ],
] as const)('a node that %s returns to its old store', ([why, chainAt]) => {
  expect(play({ chainAt })).toMatchObject(returned(why));
});

test('a node that takes no calls is not done', () => {
  expect(play({ isServing: false })).toMatchObject(returned('did not sync'));
});

test('a long catch-up is awaited while it moves, and for 30 epochs without progress', () => {
  const chainAt = (seconds: number) =>
    seconds < 500 ? chainOf('behind', snapshotHeight, seconds % 31 === 0) : following(seconds);
  expect(play({ chainAt }).end).toBe('done');
});

test('a failed import returns to the old store', () => {
  expect(play({ importFails: true })).toMatchObject(returned('Lotus failed'));
});

test('without an old store, the snapshot stays for the import that is still due', () => {
  expect(play({ importFails: true, discardsOld: true })).toMatchObject({
    end: 'Lotus failed. The old chain store was discarded',
    stage: 'import',
    deletesSnapshot: false,
  });
});

test.for([
  { stopsAt: 'ready', discardsOld: true, stage: null },
  { stopsAt: 'import', discardsOld: false, stage: 'delete-new' },
  { stopsAt: 'trial', discardsOld: false, stage: 'delete-new' },
] as const)('a stop at $stopsAt keeps the old store and the snapshot', ({ stage, ...story }) => {
  expect(play(story)).toMatchObject({
    end: 'an operator has stopped Lotus. The old chain store was kept for its next start',
    stage,
    deletesSnapshot: false,
  });
});

test('with the agent killed at each step, the old store goes only after a proof', () => {
  for (let killAt = 0; killAt < 60; killAt++) {
    expect(play({ killAt }).end).toBe('done');
    expect(play({ killAt, chainAt: () => null }).end).toContain('runs on its old chain store');
    expect(play({ killAt, importFails: true }).end).toContain('runs on its old chain store');
  }
});

test('a deletion of the old store that has begun is finished, even after a stop', () => {
  const facts = { stage: 'delete-old', isWanted: false } as SwitchFacts;
  const state = startSwitch({ height: 1, discardsOld: false });
  expect(stepSwitch(state, facts).action).toEqual({ type: 'keep-new' });
});

test.for([
  [false, false, 'an earlier crash', 'restart'],
  [true, false, null, 'wait'],
  [true, true, null, 'restart'],
  [true, true, 'Lotus failed', 'go-back'],
] as const)('a restart is asked for until the files move, or it fails: case %#', (one) => {
  const [hasAskedRestart, takesRestart, alert, type] = one;
  const state = { ...startSwitch({ height: 1, discardsOld: false }), hasAskedRestart };
  const facts = { stage: 'ready', isWanted: true, takesRestart, alert } as SwitchFacts;
  expect(stepSwitch(state, facts).action.type).toBe(type);
});

test('an obstacle on the way back is named beside the cause', () => {
  const facts = { stage: 'import', isWanted: true } as SwitchFacts;
  const { state } = giveUpSwitch(startSwitch({ height: 1, discardsOld: false }), facts, 'cause');
  expect(giveUpSwitch(state, facts, 'disk error').action).toEqual({
    type: 'fail',
    why: 'cause. The old chain store was kept for its next start (disk error)',
  });
});

test.for([
  [{ isRunning: false, finalHeight: null }, null],
  [{ isRunning: true, finalHeight: 970 }, null],
  [{ isRunning: true, finalHeight: 969 }, expect.stringContaining('F3 was 31 epochs behind')],
  [{ isRunning: true, finalHeight: null }, expect.stringContaining('F3 had no certificate')],
] as const)('F3 is reported only if it lags: %o', ([facts, warning]) => {
  expect(f3Warning(facts, 1000)).toEqual(warning);
});
