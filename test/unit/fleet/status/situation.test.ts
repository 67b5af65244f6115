/** What the status remembers from one request to the next. */
import { expect, test } from 'vitest';
import { incidentsOf } from '#fleet/monitoring/rules/incidents.ts';
import { createSituationReader } from '#fleet/status/situation.ts';

const mebibyte = 1024 * 1024;

/** Whether `store-full` is shown at each report of free MiB. They are 10 s apart; null: unknown. */
async function shownAt(reports: readonly (number | null)[], storedMiB: number): Promise<string> {
  let nowMs = 0;
  const read = createSituationReader({
    query: () => Promise.reject(new Error('no catalog')),
    monoMs: () => nowMs,
    wallMs: () => nowMs,
    repairGraceMs: () => 0,
    copiesMin: () => 2,
    shortRule: () => ({ enabled: true }),
    alerts: () => [],
  });
  const page = {
    node: { name: 'a' },
    degradedReason: null,
    election: { voters: [] },
    members: [{ name: 'a', peerId: 'a', role: 'master', state: 'alive', alarms: [] }],
    cluster: { strays: [] },
    replication: null,
  };
  let shown = '';
  for (const free of reports) {
    const figures =
      free === null ? {} : { bytes_free: free * mebibyte, bytes_stored: storedMiB * mebibyte };
    const input = {
      paused: null,
      trust: { own: () => ({ claims: { nbf: 0 } }) },
      clocks: { majorityAheadMs: () => null, differences: () => [] },
      consensus: { configuration: { voters: [], outgoing: null }, progress: [], leader: null },
      directory: { configuration: () => ({ members: page.members }) },
      healthOf: () => ({ state: 'alive', record: { figures, daemons: [], reasons: [] } }),
    };
    const incidents = incidentsOf(await read(input as never, page as never));
    shown += incidents.some(({ code }) => code === 'store-full') ? 'F' : '-';
    nowMs += 10_000;
  }
  return shown;
}

test.each([
  ['little room is not full', [2, null, 1], 1000, '---'],
  ['room that hovers at the limit', [0.9, 1.1, 0.9, 2, 2, 2, 15], 1000, 'FFFFFFF'],
  ['room that each failed copy gives back', [0, 50, 50, 0, 50, 0], 1000, 'FFFFFF'],
  ['room that is not known', [0, null, null, null, null, 0], 1000, 'FFFFFF'],
  ['room that was made', [0, 16, 16, 16, 2], 1000, 'FFF--'],
  ['room that was made in a small store', [0, 2, 2, 2], 8, 'FFF-'],
])('store-full does not flap: %s', async (_, reports, storedMiB, shown) => {
  expect(await shownAt(reports, storedMiB)).toBe(shown);
});
