/** The gate has the local user, in e2e/shared/stranger.ts and daemons/shut-out.test.ts. */
import { chmodSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { nodeBinary } from '../e2e/program.ts';
import { needs, withNetwork } from '../machine.ts';

/** Since this release, a plain `proxy_pass` leaves no sign of a proxy. Debian's is older. */
async function currentNginx(): Promise<string> {
  const prefix = join(homedir(), '.cache/bellwether/nginx');
  const create = ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge'];
  if (!existsSync(prefix)) await execa('micromamba', [...create, 'nginx>=1.29.7']);
  return join(prefix, 'sbin/nginx');
}

test.for(['embedded', 'kubo', 'ipfs-cluster'])(
  'on the engine %s no stranger finds a marker, or changes anything',
  async (engine, context) => {
    needs("root's rights", context);
    needs('a network of its own for a process (unshare --net, ip)', context);
    const dir = mkdtempSync(join(tmpdir(), 'bellwether-stranger-'));
    context.onTestFinished(() => rmSync(dir, { recursive: true, force: true, maxRetries: 10 }));
    chmodSync(dir, 0o711);
    const [file = '', ...args] = withNetwork;
    const main = [join(import.meta.dirname, 'main.ts'), engine, dir, await currentNginx()];
    const how = { cancelSignal: context.signal, killSignal: 'SIGKILL' } as const;
    const { stdout } = await execa(file, [...args, nodeBinary(), ...main], how);
    expect(JSON.parse(stdout)).toEqual([]);
  },
);
