/** A minimal Debian with systemd and without Node. It is made once, in the user's cache. */
import { existsSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { debianServer } from '../debian-programs.ts';

/** The machines reach no mirror, so they have the `.deb`'s dependencies from the start. */
const included = ['systemd', 'systemd-sysv', 'dbus', 'libatomic1'];
const base = join(homedir(), '.cache/bellwether/debian', included.join('+'));
/** These would change the host's kernel, or wait for a console. */
const masked = [
  'systemd-sysctl.service',
  'systemd-modules-load.service',
  'systemd-binfmt.service',
  'proc-sys-fs-binfmt_misc.automount',
  'systemd-remount-fs.service',
  'console-getty.service',
  'getty.target',
];

export async function baseSystem(): Promise<string> {
  if (existsSync(base)) return base;
  const draft = `${base}.draft`;
  rmSync(draft, { recursive: true, force: true });
  const { program } = await debianServer('debootstrap', []);
  const env = { DEBOOTSTRAP_DIR: join(dirname(program), '../share/debootstrap') };
  const packages = `--include=${included.join(',')}`;
  await execa(program, ['--variant=minbase', packages, 'bookworm', draft], { env });
  writeFileSync(join(draft, 'etc/machine-id'), '');
  for (const unit of masked) symlinkSync('/dev/null', join(draft, 'etc/systemd/system', unit));
  renameSync(draft, base);
  return base;
}

/** Where this machine has mounted cgroup2, below which each container gets a folder. */
export function cgroupRoot(): string {
  const [, path] = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/mounts', 'utf8')) ?? [];
  if (path === undefined) throw new Error('this machine has no cgroup2');
  return path;
}
