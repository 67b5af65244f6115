/**
 * A living Filecoin chain on loopback: a Lotus that makes a new genesis, and a miner. The miner sends
 * no window proofs, so it loses its power and the chain ends after about three hours.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { freePorts, until } from '../../e2e/cluster.ts';
import { genesisTemplate } from './genesis.ts';
import { chainEnv, epochMs, lotusBinary, type Rpc, rpcIn } from './lotus-program.ts';
import { startMining } from './miner.ts';

type Undo = () => Promise<void>;

/** Closes the connections of a node and refuses new ones, also after its restart. */
export async function cutOff(node: Rpc): Promise<Undo> {
  const everyone = { IPSubnets: ['127.0.0.0/8'] };
  await node('NetBlockAdd', everyone);
  return () => node('NetBlockRemove', everyone);
}

/** A fork may be heavier by chance. The producer would follow it, and then refuse its own miner. */
function untilOutweighed(node: Rpc, producer: Rpc): Promise<true> {
  const weightOf = async (rpc: Rpc): Promise<bigint> => BigInt(await rpc('ChainTipSetWeight', []));
  const isLighter = async () => (await weightOf(node)) < (await weightOf(producer)) || null;
  return until('the fork is the lighter chain', isLighter, { deadlineMs: 30 * epochMs });
}

/** Cuts a node off, and grows a chain of its own on it. */
export async function fork(node: Rpc, producer: Rpc): Promise<Undo> {
  const reconnect = await cutOff(node);
  const halt = await startMining(node, 'fork');
  return async () => {
    await halt();
    await untilOutweighed(node, producer);
    await reconnect();
  };
}

/** Leaves these nodes connected to each other alone, and grows a chain of their own on the first. */
export async function forkTogether(
  nodes: readonly [Rpc, ...Rpc[]],
  rest: readonly [producer: Rpc, ...Rpc[]],
): Promise<Undo> {
  const blocked = { Peers: await Promise.all(rest.map((node) => node('ID'))) };
  for (const node of nodes) await node('NetBlockAdd', blocked);
  const halt = await startMining(nodes[0], 'fork');
  return async () => {
    await halt();
    await untilOutweighed(nodes[0], rest[0]);
    for (const node of nodes) await node('NetBlockRemove', blocked);
  };
}

export async function exportSnapshot(repo: string, file: string): Promise<void> {
  const words = ['chain', 'export', '--recent-stateroots=900', '--skip-old-msgs', file];
  await execa(lotusBinary, words, { env: { ...chainEnv, LOTUS_PATH: repo } });
}

/** The genesis is ten epochs old, so a node that has nothing else does not count as synced. */
export async function startChain(dir: string, name = 'testchain') {
  mkdirSync(dir, { recursive: true });
  const repo = join(dir, 'producer');
  const genesis = join(dir, 'genesis.car');
  const template = join(dir, 'genesis.json');
  const bornS = Math.floor((Date.now() - 10 * epochMs) / 1000);
  writeFileSync(template, JSON.stringify(genesisTemplate(name, bornS)));
  const [apiPort, p2pPort] = await freePorts(2);
  const address = `/ip4/127.0.0.1/tcp/${p2pPort}`;
  const flags = [`--lotus-make-genesis=${genesis}`, `--genesis-template=${template}`];
  const producer = execa(lotusBinary, ['daemon', `--api=${apiPort}`, ...flags], {
    env: { ...chainEnv, LOTUS_PATH: repo, LOTUS_LIBP2P_LISTENADDRESSES: address },
    stderr: { file: join(dir, 'producer.log') },
    buffer: false,
    reject: false,
  });
  const rpc = rpcIn(repo);
  const id = await until('the producer answers', () => rpc('ID').catch(() => null), {
    deadlineMs: 90_000,
  });
  let halt = await startMining(rpc, 'main');
  /** `daemons.lotus.settings` of a node that is told of no peer. */
  const alone = { ...chainEnv, genesis, bootstrap: false };
  return {
    rpc,
    repo,
    alone,
    /** The same for a node that dials the producer. */
    following: { ...alone, bootstrap: true, LOTUS_P2P_BOOTSTRAPPERS: `${address}/p2p/${id}` },
    halt: () => halt(),
    resume: async (): Promise<void> => {
      await halt();
      halt = await startMining(rpc, 'main');
    },
    stop: async (): Promise<void> => {
      await halt();
      producer.kill('SIGKILL');
      await producer;
    },
  };
}

export type Chain = Awaited<ReturnType<typeof startChain>>;
