/** What a node of a healthy cluster of three knows, with changes to member b. */
import type { Facts, MemberFacts } from '#fleet/monitoring/rules/conditions.ts';

export type Report = NonNullable<MemberFacts['record']>;

export const wallMs = 1_800_000_000_000;
export const inDays = (days: number): number => wallMs / 1000 + days * 86_400;

const usage = { cpuPercent: 5, memoryPercent: 40, diskPercent: 50 };
export const resources = { ...usage, diskFreeBytes: 1e9, load: [0, 0, 0], gpu: null };

export const report = (change: Partial<Report> = {}): Report => ({
  resources,
  daemons: [],
  reasons: [],
  ...change,
  figures: { certificate_expires: inDays(60), ...change.figures },
});

export function factsWith(b: Partial<MemberFacts> = {}, change: Partial<Facts> = {}): Facts {
  const member = (name: string): MemberFacts => {
    return { name, state: 'alive', draining: false, record: report() };
  };
  return {
    self: 'a',
    wallMs,
    leaderless: null,
    voters: 3,
    failureTolerance: 1,
    underReplicated: 0,
    members: [member('a'), { ...member('b'), ...b }, member('c')],
    ...change,
  };
}
