/**
 * The seed from which the secrets of S3 keys derive. A signature can be checked only with the
 * secret itself, so a hash of it would not do. The row `$bw/s3-seed` has the seed sealed for the
 * masters. They hand it to workers, which keep it in their data folder and so need no master
 * afterwards.
 */
import { createSecretKey, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';
import { s3SeedRow, seedIdOf } from '#base/wire/trust/s3-key.ts';
import type { Node } from '../node/node.ts';
import { commit } from '../replica/commit.ts';
import type { S3Seed, Seed } from './api.ts';

const seedRequest = 's3-seed';
const seedBytes = 32;
const timeoutMs: Ms = 5000;

export type SeedNode = Pick<
  Node,
  'certificate' | 'directory' | 'identity' | 'mesh' | 'peers' | 'replica' | 'stores' | 'trust'
>;

const seedOf = (bytes: Uint8Array): Seed => ({
  id: seedIdOf(bytes),
  key: createSecretKey(bytes),
});

const mayHold = (role: string | undefined): boolean => role === 'master' || role === 'worker';

const readRow = async ({ stores }: SeedNode) =>
  s3SeedRow.read((await stores.catalog.query('index.get', s3SeedRow.at())).value);

function fromVault(node: SeedNode): Promise<Seed> {
  const { vault } = node.identity;
  return commit(
    (command) => node.replica.proposer.propose(command, { idempotency: null, timeoutMs }),
    async () => {
      await node.replica.read(timeoutMs);
      const row = await readRow(node);
      const opened = row && (await vault.open(row.value.sealed));
      if (opened !== null) return { commands: [], result: () => seedOf(opened) };
      const seed = seedOf(randomBytes(seedBytes));
      const value = { id: seed.id, sealed: await vault.seal(seed.key.export()) };
      return { commands: [s3SeedRow.put('', value, row?.version ?? 0)], result: () => seed };
    },
  );
}

async function fromMasters({ directory, mesh }: SeedNode): Promise<Seed> {
  const masters = directory
    .configuration()
    .members.filter(({ role, peerId }) => role === 'master' && peerId !== mesh.peerId);
  const asking = masters.map(({ peerId }) =>
    mesh.request(peerId, seedRequest, new Uint8Array(), { timeoutMs }),
  );
  const bytes = await Promise.any(asking).catch(({ errors }: AggregateError) => {
    const why = errors.length === 0 ? 'there is no other master' : errorText(errors[0]);
    throw new AgentError('unavailable', `no master has given this node the S3 keys yet: ${why}`);
  });
  return seedOf(Uint8Array.from(bytes));
}

export interface SeedDeps {
  readonly dataFolder: string;
  /** Throws `unavailable` while the node has not joined. */
  readonly node: () => SeedNode;
  readonly onFailure: (text: string, error: unknown) => void;
}

export function createS3Seed({ dataFolder, node: nodeOf, onFailure }: SeedDeps): S3Seed {
  const path = join(dataFolder, 's3.seed');
  let obtaining: Promise<Seed> | null = null;
  let held: Seed | null = null;

  async function obtain(): Promise<Seed> {
    const node = nodeOf();
    const { role } = node.certificate();
    if (!mayHold(role)) throw new AgentError('forbidden', `a ${role} does not get the S3 keys`);
    const stored = seedOf(Buffer.from((await readIfThere(path)) ?? '', 'hex'));
    if (stored.id === (await readRow(node))?.value.id) return stored;
    const seed = await (role === 'master'
      ? fromVault(node).catch((cause: unknown) =>
          fromMasters(node).catch(() => Promise.reject(cause)),
        )
      : fromMasters(node));
    // A full disk must not close the port.
    await writeDurably(path, `${seed.key.export().toString('hex')}\n`).catch((error) =>
      onFailure('the seed of the S3 keys was not stored', error),
    );
    return seed;
  }

  return {
    current: async () => {
      if (held !== null) return held;
      obtaining ??= obtain().finally(() => {
        obtaining = null;
      });
      held = await obtaining;
      return held;
    },
  };
}

/** Lets masters and workers ask this node for the seed. Only a master's vault opens. */
export function serveS3Seed(node: SeedNode): void {
  node.peers.serve(seedRequest, 'member', async (from) => {
    if (!mayHold(node.trust.judge(from).certificate?.role))
      throw new AgentError('forbidden', 'only masters and workers get the S3 keys');
    return (await fromVault(node)).key.export();
  });
}
