/** Asks what-if, then kills the nodes and compares. Also runs `member-failed` at its real 30 s. */
import { expect, test } from 'vitest';
import type { Outcome } from '#fleet/operations/what-if.ts';
import { until } from './cluster.ts';
import { eventually, fiveNames, recorded, startWatchedCluster } from './monitoring.ts';
import { addFile, copiesOn, pinOf } from './pins.ts';

const fileBytes = 50_000;
const policies = [
  [1, 1],
  [1, 1],
  [1, 1],
  [1, 2],
  [2, 2],
  [2, 2],
  [2, 2],
  [2, 3],
  [3, 3],
  [5, 5],
];

test('what-if agrees with the loss of each node, and of a majority', async () => {
  const timing = { holdMs: 1000, takeoverCooldownMs: 1000 };
  // `bytesToCopy` counts repairs. Rebalancing would move further copies once the grace time is over.
  const configOf = () => ({ replication: { rebalance: false } });
  const it = await startWatchedCluster({ names: fiveNames, timing, configOf });
  await it.voters(5);
  const pins: { cid: string; min: number; max: number }[] = [];
  for (const [min = 1, max = 1] of policies)
    pins.push({ cid: await addFile(it, 'master-1', min, max), min, max });
  const seenBy = (name: string) =>
    Promise.all(pins.map(({ cid }) => pinOf(it, name, cid, '?consistency=local')));
  /** The holders of each pin, once each has exactly its allocated copies. */
  const settled = (): Promise<string[][]> =>
    until(
      'every pin has its copies and no more',
      async () => {
        const seen = await seenBy('master-1');
        const isSettled = seen.every((pin, i) =>
          [copiesOn(pin), pin?.copies, pin?.allocations].every(
            (all) => all?.length === pins[i]?.max,
          ),
        );
        return isSettled ? seen.map(copiesOn) : null;
      },
      { deadlineMs: 120_000, everyMs: 250, seen: () => seenBy('master-1') },
    );
  const setGrace = async (name: string, value: string): Promise<void> => {
    const path = '/v1/settings/timing.repairGraceMs';
    expect((await it.write(name, 'PUT', path, { value })).status).toBe(200);
  };
  /** A listing asks the holders, but what-if goes by their reports, which may come later. */
  const ask = async (name: string, lose: string[], holders: string[][]) => {
    const left = holders.map((on) => on.filter((one) => !lose.includes(one)));
    const answers: (Outcome | null)[] = [];
    const next = async () => {
      answers.push(await it.get<Outcome>(name, `/v1/what-if?lose=${lose}`));
      return answers.at(-1);
    };
    await eventually(next, {
      alreadyDown: [],
      notes: [],
      pinsLost: left.filter((on) => on.length === 0).length,
      pinsBelowMin: left.filter((on, i) => on.length < (pins[i]?.min ?? 0)).length,
    });
    return answers.at(-1);
  };

  for (const lost of fiveNames) {
    const witness = lost === 'worker-1' ? 'worker-2' : 'worker-1';
    const before = await settled();
    await eventually(() => it.status(witness), { election: { leader: { role: 'master' } } });
    const outcome = await ask(witness, [lost], before);
    await it.signal(lost, 'SIGKILL');
    expect(outcome?.quorum).toBe(true);
    await it.leads(String(outcome?.leader), 60_000);

    const counts = async () => {
      const copies = (await seenBy(witness)).map(copiesOn);
      const added = copies.flatMap((on, i) => on.filter((name) => !before[i]?.includes(name)));
      return {
        lost: copies.filter((on) => on.length === 0).length,
        short: copies.filter((on, i) => on.length < (pins[i]?.min ?? 0)).length,
        reported: (await it.status(witness))?.replication?.underReplicated,
        copied: added.length * fileBytes,
      };
    };
    const { pinsLost, pinsBelowMin: short, pinsStayingBelowMin: staying } = outcome ?? {};
    await eventually(counts, { lost: pinsLost, short, reported: short, copied: 0 });
    // The shorter grace time applies without a restart, and starts the repairs. It spans several
    // reports, or a living holder that is late for one would be replaced too.
    await setGrace(witness, '8s');
    const copied = outcome?.bytesToCopy;
    await eventually(counts, { lost: pinsLost, short: staying, reported: staying, copied });
    await setGrace(witness, '10m');
    it.start(lost);
    await it.voters(5);
  }

  const holders = await settled();
  const majority = ['master-1', 'master-2', 'worker-3'];
  const left = holders.map((on) => on.filter((name) => !majority.includes(name)));
  expect(await ask('worker-1', majority, holders)).toMatchObject({
    quorum: false,
    leader: null,
    bytesToCopy: 0,
  });
  await Promise.all(majority.map((name) => it.signal(name, 'SIGKILL')));
  const stopped = { degradedReason: 'no-quorum', election: { leader: null } };
  await eventually(() => it.status('worker-1'), stopped);
  const held = async (name: string) =>
    (await seenBy(name)).map((pin) =>
      (pin?.copies as { node: string; status?: { state: string } }[] | undefined)?.some(
        ({ node, status }) => node === name && status?.state === 'pinned',
      ),
    );
  for (const name of ['worker-1', 'worker-2'])
    expect(await held(name)).toEqual(left.map((on) => on.includes(name)));
});

test('a killed worker is reported once after 30 s, and once when it returns', async () => {
  const it = await startWatchedCluster({ names: ['master-1', 'master-2', 'worker-1'] });
  await it.voters(3);
  await it.signal('worker-1', 'SIGKILL');
  await eventually(() => it.told('member-failed', 'worker-1'), ['firing']);
  // A leader that is elected before the delivery is committed sends the alert again.
  await recorded(it.node('master-1').url, 'worker-1', 'firing');
  it.start('worker-1');
  await eventually(() => it.told('member-failed', 'worker-1'), ['firing', 'resolved']);
});
