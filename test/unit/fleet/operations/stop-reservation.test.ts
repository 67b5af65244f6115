/** Who was told that it may stop keeps the turn; what is given back is one turn, never the next. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { StopReservationRow } from '#cluster/catalog/fleet/query-operations.ts';
import { createStopReservation } from '#fleet/operations/stop-reservation.ts';

const no = { reasons: [{ code: 'quorum', detail: 'no' }] };
const yes = { reasons: [] };

function bench() {
  const state = {
    nowMs: 1000,
    reservation: null as StopReservationRow | null,
    released: [] as number[],
    failures: 0,
    answers: true,
  };
  const own = createStopReservation({
    self: 'me',
    nowMs: () => state.nowMs,
    reservation: async () => state.reservation,
    release: async (version) => {
      state.released.push(version);
      if (!state.answers) throw new AgentError('outcome-unknown', 'no answer');
      if (state.reservation?.version === version) state.reservation = null;
    },
    onFailure: () => {
      state.failures += 1;
    },
  });
  const granted = (version: number) => async () => {
    state.reservation = { peer: 'me', version, forMs: 5000 };
    return yes;
  };
  const settled = () => new Promise((resolve) => setImmediate(resolve));
  return { state, own, granted, settled };
}

test('a turn of an earlier run is over once this node runs again', async () => {
  const { state, own, settled } = bench();
  state.reservation = { peer: 'me', version: 7, forMs: 5000 };
  own.seen();
  own.seen();
  await settled();
  expect(state.released).toEqual([7]);
});

test('a granted reservation lasts its time, whatever is asked later', async () => {
  const { state, own, granted, settled } = bench();
  expect(await own.take(5000, granted(7))).toEqual(yes);
  expect(await own.take(5000, async () => no)).toEqual(no);
  state.nowMs += 4999;
  own.seen();
  await settled();
  expect(state.released).toEqual([]);
  state.nowMs += 1;
  own.seen();
  await settled();
  expect(state.released).toEqual([7]);
});

test('a turn that was granted although the answer was lost is given back', async () => {
  const { state, own, granted, settled } = bench();
  await own.take(5000, async () => {
    own.seen();
    await granted(7)();
    return no;
  });
  expect(state.released).toEqual([]);
  own.seen();
  await settled();
  expect(state.released).toEqual([7]);
});

test('no new turn is asked for before the end of a release is known', async () => {
  const { state, own, granted } = bench();
  state.reservation = { peer: 'me', version: 7, forMs: 5000 };
  state.answers = false;
  await expect(own.giveBack()).rejects.toMatchObject({ code: 'outcome-unknown' });
  expect(await own.take(5000, granted(9))).toMatchObject({
    reasons: [{ code: 'leader-unreachable' }],
  });
  expect(state.reservation).toMatchObject({ version: 7 });
  state.answers = true;
  expect(await own.take(5000, granted(9))).toEqual(yes);
  expect(state.released).toEqual([7, 7, 7]);
  expect(state.reservation).toMatchObject({ version: 9 });
  await own.giveBack();
  await expect(own.giveBack()).rejects.toMatchObject({ code: 'not-found' });
  expect(state).toMatchObject({ reservation: null, failures: 0 });
});
