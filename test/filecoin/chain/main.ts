/** Runs a test chain until its input ends. scripts/test-chain starts this. */
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { cutOff, fork, startChain } from './chain.ts';
import { lotusBinary, rpcIn } from './lotus-program.ts';

const dir = resolve(process.argv[2] ?? '');
const chain = await startChain(dir);
const lotus = { mode: 'managed', binary: lotusBinary, settings: chain.following };
const config = join(dir, 'bellwether.yaml');
writeFileSync(config, `${JSON.stringify({ daemons: { lotus } }, null, 2)}\n`);

const undos: (() => Promise<void>)[] = [];
const commands: Record<string, (repo: string) => Promise<unknown>> = {
  height: async () => console.log((await chain.rpc('ChainHead')).Height),
  halt: chain.halt,
  resume: chain.resume,
  cut: async (repo) => undos.push(await cutOff(rpcIn(repo))),
  fork: async (repo) => undos.push(await fork(rpcIn(repo), chain.rpc)),
  mend: () => Promise.all(undos.splice(0).map((undo) => undo())),
};
const help = 'Commands: height, halt, resume, cut REPO, fork REPO, mend. Ctrl-D ends the chain.';

console.log(`The chain runs. Start agents with --config ${config}`);
console.log(`after: nsenter --net=/proc/${process.env.BELLWETHER_TEST_NETWORK}/ns/net\n${help}`);
for await (const line of createInterface({ input: process.stdin })) {
  const [word = '', repo = ''] = line.trim().split(/ +/);
  if (Object.hasOwn(commands, word)) await commands[word]?.(repo).catch(console.error);
  else console.log(help);
}
await chain.stop();
process.exit(0);
