/**
 * A program that starts as `lotus daemon` does (cli/lotus/daemon.go): Go's flag syntax, the removal
 * of the chain, the import, and an exit at once on SIGTERM. It logs what it
 * does to `steps` in its repo, and its import lasts while the file `hold` exists there.
 */
import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { followingMethods, rpcToken, startRpcServer } from './rpc-server.ts';

const repo = process.env.LOTUS_PATH ?? '';
const step = (text: string): void => appendFileSync(join(repo, 'steps'), `${text}\n`);

const switches = ['remove-existing-chain', 'halt-after-import', 'lite'];
const flags = new Map<string, string | undefined>();
const words = process.argv.slice(3);
// Parsing stops at the first word that is not a flag.
while (words[0]?.startsWith('--')) {
  const [name = '', value] = (words.shift() ?? '').slice(2).split('=');
  flags.set(name, value ?? (switches.includes(name) ? 'true' : words.shift()));
}

let serves = false;
process.on('SIGTERM', () => {
  step(serves ? 'closed' : 'interrupted');
  process.exit(serves ? 0 : 1);
});
mkdirSync(join(repo, 'keystore'), { recursive: true });
if (flags.get('remove-existing-chain') === 'true') step('chain removed');
if (flags.has('import-snapshot')) {
  step('import');
  mkdirSync(join(repo, 'datastore/chain'), { recursive: true });
  writeFileSync(join(repo, 'datastore/chain/000002.sst'), '');
  while (existsSync(join(repo, 'hold'))) await wait(20);
  if (flags.get('halt-after-import') === 'true') process.exit(0);
}
const { url } = await startRpcServer(
  followingMethods()
    .set('Filecoin.F3IsRunning', { result: true })
    .set('Filecoin.F3GetLatestCertificate', { result: { ECChain: [{ Epoch: 1 }] } }),
);
serves = true;
writeFileSync(join(repo, 'token'), rpcToken);
writeFileSync(join(repo, 'api'), `/ip4/127.0.0.1/tcp/${new URL(url).port}/http`);
