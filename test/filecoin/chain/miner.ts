/** Mines one block in each epoch through the API of a Lotus node, which validates and gossips it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { blake2b } from '@noble/hashes/blake2.js';
import { miner, minerAsCbor, worker, workerKey } from './genesis.ts';
import { epochMs, type Rpc } from './lotus-program.ts';

const purposes = { ticket: 1, election: 2 };
const winnersPerEpoch = 5;

const digestOf = (...parts: Uint8Array[]): Buffer =>
  Buffer.from(blake2b(Buffer.concat(parts), { dkLen: 32 }));

const int64 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(16, '0'), 'hex');

/** A draw from the Poisson distribution. Zero makes a null round, about once in 150 epochs. */
function winsOf(proof: string): number {
  const draw = digestOf(Buffer.from(proof, 'base64')).readUIntBE(0, 6) / 2 ** 48;
  let chance = Math.exp(-winnersPerEpoch);
  let wins = 0;
  for (let tail = 1 - chance; draw < tail; tail -= chance) {
    wins += 1;
    chance *= winnersPerEpoch / wins;
  }
  return wins;
}

/** Returns when the next epoch begins. */
async function mineIfDue(rpc: Rpc, branch: string): Promise<number> {
  const head = await rpc('ChainHead');
  const headMs = head.Blocks[0].Timestamp * 1000;
  const passed = Math.floor((Date.now() - headMs) / epochMs);
  const nextMs = headMs + (passed + 1) * epochMs;
  if (passed < 1) return nextMs;
  const epoch = head.Height + passed;
  const beacon = Buffer.from(`${branch} ${epoch}`);
  async function draw(purpose: number, round: number, ...entropy: Buffer[]): Promise<string> {
    const base = digestOf(int64(purpose), digestOf(beacon), int64(round), minerAsCbor, ...entropy);
    return (await rpc('WalletSign', worker, base.toString('base64'))).Data;
  }
  const election = await draw(purposes.election, epoch);
  if (winsOf(election) === 0) return nextMs;
  const lastTicket = Buffer.from(head.Blocks[0].Ticket.VRFProof, 'base64');
  const block = await rpc('MinerCreateBlock', {
    Miner: miner,
    Parents: head.Cids,
    Epoch: epoch,
    Timestamp: (nextMs - epochMs) / 1000,
    Ticket: { VRFProof: await draw(purposes.ticket, epoch - 1, lastTicket) },
    Eproof: { WinCount: winsOf(election), VRFProof: election },
    BeaconValues: [{ Round: epoch, Data: beacon.toString('base64') }],
    Messages: await rpc('MpoolSelect', head.Cids, 1),
    WinningPoStProof: [{ PoStProof: 0, ProofBytes: btoa('valid proof') }],
  });
  await rpc('SyncSubmitBlock', block);
  return nextMs;
}

/** Miners of different branches make different blocks. Returns the function that ends the mining. */
export async function startMining(rpc: Rpc, branch: string): Promise<() => Promise<void>> {
  if (!(await rpc('WalletHas', worker))) await rpc('WalletImport', workerKey);
  const ending = new AbortController();
  const { signal } = ending;
  async function mine(): Promise<void> {
    while (!signal.aborted) {
      const nextMs = await mineIfDue(rpc, branch).catch((thrown: unknown) => {
        console.error(`no block on the branch ${branch}: ${thrown}`);
        return Date.now() + epochMs;
      });
      await sleep(Math.max(0, nextMs - Date.now()) + 10, null, { signal }).catch(() => undefined);
    }
  }
  const mining = mine();
  return () => {
    ending.abort();
    return mining;
  };
}
