/**
 * What some tests need of the machine and not every machine has. Where it is missing they are left
 * out, and the output says why. With CI=true, as root on Linux, they fail instead: a machine that is
 * there for the tests can have all of it.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import type { TestContext } from 'vitest';

const asRoot = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user'];

/** The command line that runs another one among mounts of its own, as root or made root for it. */
export const withMounts: readonly string[] = [
  'unshare',
  ...asRoot,
  '--mount',
  '--propagation',
  'private',
];

/** The same for a network of its own. All that it starts ends with it. */
export const withNetwork: readonly string[] = [
  'unshare',
  ...asRoot,
  '--net',
  '--pid',
  '--fork',
  '--kill-child',
  '--mount-proc',
];

function succeeds([file = '', ...args]: readonly string[]): boolean {
  return spawnSync(file, args).status === 0;
}

const known = {
  '/proc': () => existsSync('/proc/self/stat'),
  "root's rights": () => process.geteuid?.() === 0,
  'GNU sed': () => succeeds(['sed', '--version']),
  prlimit: () => succeeds(['prlimit', '--version']),
  '/dev/full': () => existsSync('/dev/full'),
  'the address ::1': () =>
    Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1')),
  'mounts of its own for a process (unshare --mount)': () =>
    succeeds([...withMounts, 'mount', '-t', 'tmpfs', 'probe', tmpdir()]),
  'a network of its own for a process (unshare --net, ip)': () =>
    succeeds([...withNetwork, 'ip', 'link', 'add', 'type', 'veth']),
  'a TUN device in a network of its own (/dev/net/tun)': () =>
    succeeds([...withNetwork, 'ip', 'tuntap', 'add', 'mode', 'tun']),
  'a packet filter in a network of its own (unshare --net, iptables)': () =>
    succeeds([...withNetwork, 'iptables', '-w', '-A', 'INPUT', '-j', 'DROP']),
};

/** Ends a test that this machine cannot run, and says why. */
export function leaveOut(why: string, { skip }: TestContext): never {
  console.warn(`left out: ${why}`);
  return skip(why);
}

/** To be called first in a test that can't do without. */
export function needs(need: keyof typeof known, context: TestContext): void {
  if (known[need]()) return;
  const why = `this machine lacks ${need}`;
  const isForTests = process.env.CI === 'true' && process.platform === 'linux';
  if (isForTests && process.getuid?.() === 0) throw new Error(why);
  leaveOut(why, context);
}
