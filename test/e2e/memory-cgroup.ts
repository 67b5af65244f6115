/**
 * A real cgroup with a memory limit. It is a child of the test's own cgroup, so that all limits of
 * that one still apply, and only processes that the test starts enter it.
 */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { errorText } from '#base/error.ts';
import { leaveOut } from '../machine.ts';
import { until } from './cluster.ts';

export interface MemoryCgroup {
  /** The command line that runs another one in the cgroup. */
  readonly wrapper: readonly string[];
  /** As the kernel counts it: with the page cache. */
  usageBytes(): number;
  oomKills(): number;
}

const v1 = {
  membership: /^\d+:memory:(.*)$/m,
  mount: '/sys/fs/cgroup/memory',
  limit: 'memory.limit_in_bytes',
  usage: 'memory.usage_in_bytes',
  events: 'memory.oom_control',
};
const v2: typeof v1 = {
  membership: /^0::(.*)$/m,
  mount: '/sys/fs/cgroup',
  limit: 'memory.max',
  usage: 'memory.current',
  events: 'memory.events',
};

function create(bytes: number, { onTestFinished }: TestContext): MemoryCgroup {
  const memberships = readFileSync('/proc/self/cgroup', 'utf8');
  const names = v1.membership.test(memberships) ? v1 : v2;
  const own = join(names.mount, names.membership.exec(memberships)?.[1] ?? '');
  if (!existsSync(join(own, 'cgroup.procs'))) throw new Error(`${own} is not a cgroup`);
  const folder = mkdtempSync(join(own, 'bellwether-test-'));
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  onTestFinished(async () => {
    const seen = async (): Promise<string> => read('cgroup.procs');
    await until('the cgroup is empty', async () => (await seen()) === '' || null, {
      deadlineMs: 60_000,
      seen,
    });
    rmdirSync(folder);
  });
  if (!existsSync(join(folder, names.limit)))
    throw new Error(`${own} does not delegate the memory controller`);
  writeFileSync(join(folder, names.limit), String(bytes));
  return {
    wrapper: ['sh', '-c', 'echo $$ >"$0" && exec "$@"', join(folder, 'cgroup.procs')],
    usageBytes: () => Number(read(names.usage)),
    oomKills: () => Number(/^oom_kill (\d+)$/m.exec(read(names.events))?.[1]),
  };
}

/**
 * Lasts for the rest of the test. Where none can be made the test is left out, also in CI: under
 * cgroup v2, not even root can give the memory controller to a child of a cgroup with processes.
 */
export function createMemoryCgroup(bytes: number, context: TestContext): MemoryCgroup {
  try {
    return create(bytes, context);
  } catch (thrown) {
    const why = `no cgroup with a memory limit can be made here: ${errorText(thrown)}`;
    return leaveOut(why, context);
  }
}
