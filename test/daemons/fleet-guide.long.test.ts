/** Follows "Run a private fleet" as an ordinary user, with a network namespace for each machine. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { nodeBinary } from '../e2e/program.ts';
import { needs, withNetwork } from '../machine.ts';
import { blocksOf, readFleetGuide } from '../manual/blocks.ts';
import { openTerminal } from '../manual/terminal.ts';
import { daemonBinary } from './binaries.ts';

test('the guide leads to a private fleet with a follower, and replaces a machine', async (context) => {
  needs('a network of its own for a process (unshare --net, ip)', context);
  needs("root's rights", context);
  const { run, follow } = await openTerminal({}, withNetwork);
  const daemons = ['ipfs', 'ipfs-cluster-service', 'ipfs-cluster-follow'].map(daemonBinary);
  await run(`mkdir programs; cp '${[nodeBinary(), ...daemons].join("' '")}' programs`);
  await run(`. '${join(import.meta.dirname, '../manual/machines.sh')}' m1 m2 w1 w2 w3 l1`);

  const blocks = blocksOf(readFleetGuide());
  const at = blocks.findIndex(({ section }) => section === 'Replace a machine');
  await follow(blocks.slice(0, at));
  await run('power_off w1');
  await follow(blocks.slice(at));

  await run("ssh m1 'umask 077; echo many green meadows > key'");
  // The machines share the host's cron and logind, so both get a stand-in.
  await run(`printf '#!/bin/sh\\n[ "$1" = -l ] || cp "$1" ~/table\\n' > programs/crontab`);
  await run('chmod 755 programs/crontab; cp /bin/false programs/loginctl');
  await run('ssh m1 bellwether backup schedule --to backups --key-file key');
  expect(await run('ssh m1 cat table')).toMatch(/^20 2 \* \* \* .*flock .*nightly-backup\.sh/m);

  const token = '$(ssh m1 bellwether token create --name w3 --role worker)';
  expect(await run(`ssh w3 bellwether join ${token} --no-start`)).toContain(
    'content: {engine: ipfs-cluster}\ndaemons: {ipfs: {mode: managed, privateNetwork: true}, ',
  );
});
