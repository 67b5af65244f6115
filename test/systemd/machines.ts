/** Containers with a real systemd, on a network of their own that has no way out. Needs root. */
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { execa, type ResultPromise } from 'execa';
import { until } from '../e2e/ask.ts';
import { baseSystem, cgroupRoot } from './base-system.ts';

const patience = { deadlineMs: 120_000, everyMs: 200 };
const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export interface Machine {
  readonly name: string;
  /** Runs a line of the shell as root, and resolves with its output. Rejects if it fails. */
  sh(line: string): Promise<string>;
  /** Copies a file of the host into the running machine. */
  put(from: string, to: string): void;
  boot(): Promise<void>;
  /** Resolves when the machine is off. */
  powerOff(): Promise<void>;
}

export async function createMachines(names: readonly string[]) {
  const base = await baseSystem();
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-systemd-'));
  const cgroup = join(cgroupRoot(), basename(dir));
  const children: ResultPromise[] = [];

  /** Returns the path of a new network namespace, which lasts as long as its process. */
  async function newNetwork(): Promise<string> {
    const holder = execa('unshare', ['--net', 'sh', '-c', 'echo; exec cat'], { reject: false });
    children.push(holder);
    await once(holder.stdout, 'data');
    return `/proc/${holder.pid}/ns/net`;
  }
  const inNetwork = (network: string, line: string) =>
    execa('nsenter', [`--net=${network}`, 'sh', '-ec', line]);

  const hub = await newNetwork();
  await inNetwork(hub, 'ip link add lan type bridge; ip link set lan up');

  async function machineOf(name: string, number: number): Promise<Machine> {
    const network = await newNetwork();
    const cable = `ip link add ${name} type veth peer name eth0 netns ${network}`;
    await inNetwork(hub, `${cable}; ip link set ${name} master lan up`);
    const address = `ip addr add 10.81.0.${number}/24 dev eth0`;
    await inNetwork(network, `${address}; ip link set eth0 up; ip link set lo up`);
    let running: ResultPromise | null = null;
    let boots = 0;
    const initPid = (): string =>
      readFileSync(`/proc/${running?.pid}/task/${running?.pid}/children`, 'utf8').trim();

    async function sh(line: string): Promise<string> {
      const inside = ['env', '-i', 'HOME=/root', `PATH=${path}`, 'sh', '-ec', `cd; ${line}`];
      const how = { stdin: 'ignore', timeout: 600_000 } as const;
      return (await execa('nsenter', ['--all', '--target', initPid(), ...inside], how)).stdout;
    }

    return {
      name,
      sh,
      put(from, to) {
        const target = join(`/proc/${initPid()}/root`, to);
        mkdirSync(dirname(target), { recursive: true });
        cpSync(from, target, { dereference: true });
      },
      async boot() {
        const script = join(import.meta.dirname, 'boot');
        const words = [script, base, join(dir, name), join(cgroup, `${name}-${++boots}`), name];
        const how = { reject: false, stdin: 'ignore', stderr: 'inherit' } as const;
        const started = execa('nsenter', [`--net=${network}`, ...words], how);
        running = started;
        children.push(started);
        // Until the container has its own root, a command would run among the host's files.
        const isInside = (): boolean =>
          initPid() !== '' && readFileSync(`/proc/${initPid()}/comm`, 'utf8') === 'systemd\n';
        await until(`${name} boots`, () => isInside() || null, patience);
        const isUp = () => sh('systemctl is-active multi-user.target').catch(() => null);
        await until(`${name} is up`, isUp, patience);
      },
      async powerOff() {
        await sh('systemctl poweroff --no-block');
        await running;
      },
    };
  }

  const machines: Machine[] = [];
  for (const name of names) machines.push(await machineOf(name, machines.length + 1));

  async function close(): Promise<void> {
    for (const child of children) child.kill('SIGKILL');
    await Promise.all(children);
    // A cgroup can be removed only once its processes are gone.
    const remove = () =>
      execa('find', [cgroup, '-depth', '-type', 'd', '-delete']).catch(() => null);
    if (existsSync(cgroup)) await until('the cgroups are removed', remove, patience);
    rmSync(dir, { recursive: true, force: true });
  }

  return { machines, close };
}
