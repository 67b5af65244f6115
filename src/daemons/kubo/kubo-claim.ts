/**
 * Decides which member of a cluster stores its copies in a kubo. Two agents on one kubo would count
 * one copy twice and remove each other's pins. The claim is an empty folder in kubo's MFS that is
 * named after the node. The claim of a former member does not count.
 */
import { z } from 'zod';
import { errorText } from '#base/error.ts';
import type { DaemonClient } from '../daemon-client.ts';
import { rpc } from './kubo-rpc.ts';

const listSchema = z.object({ Entries: z.array(z.object({ Name: z.string() })).nullable() });

export interface Claim {
  readonly clusterId: string;
  readonly node: string;
  isMember(name: string): boolean;
}

/**
 * Claims the kubo unless another member has. Returns the name of the node that has it, or null if
 * none has and `mayClaim` is false.
 */
export async function claimKubo(
  client: DaemonClient,
  { clusterId, node, isMember }: Claim,
  signal: AbortSignal,
  mayClaim = true,
): Promise<string | null> {
  const folder = `/.bellwether/${clusterId}`;
  const change = (name: string, of: string, flag: string) =>
    client.bytes({ ...rpc(name, signal), query: { arg: `${folder}/${of}`, [flag]: true } });

  async function claimants(): Promise<string[]> {
    const { Entries } = await client
      .json(listSchema, { ...rpc('files/ls', signal), query: { arg: folder } })
      .catch((thrown: unknown) => {
        if (errorText(thrown).includes('does not exist')) return { Entries: null };
        throw thrown;
      });
    const names = (Entries ?? []).map(({ Name }) => Name);
    return names.filter((name) => name === node || isMember(name)).sort();
  }

  let names = await claimants();
  if (names.length === 0) {
    if (!mayClaim) return null;
    await change('files/mkdir', node, 'parents');
    names = await claimants();
  }
  // If two nodes claimed the kubo at the same time, the first by name keeps it.
  const [owner = node] = names;
  if (owner !== node && names.includes(node)) await change('files/rm', node, 'recursive');
  return owner;
}
