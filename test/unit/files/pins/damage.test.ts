/** `pin verify` names the damaged paths of a name that is being written. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { verifyPin } from '#files/pins/upkeep.ts';
import { nobodysCid } from '../../../conformance/content.ts';

/** Each request to a holder lasts for one edit. The holder `new` does not reach the damage. */
function busyNameOn(peers: string[]) {
  let edits = 0;
  async function query(name: string, args: { cid?: string }) {
    const cid = nobodysCid(edits);
    if (name === 'names.get') return { value: { versions: [{ cid }] } };
    if (name === 'holds.get') return { value: [] };
    return { value: args.cid === cid ? { cid, allocation: { peers } } : null };
  }
  async function upkeep(peer: string, { type }: { type: string }) {
    edits += 1;
    if (type === 'verify') throw new AgentError('damaged', 'a block is missing');
    return { paths: peer === 'new' ? [] : ['/lost'], isComplete: false };
  }
  const taggedMembers = async () => peers.map((name) => ({ name, peerId: name, role: 'worker' }));
  return { query, stores: () => ({ upkeep, taggedMembers }) } as never;
}

test.each([
  ['edits have replaced the verified state', ['old']],
  ['the first holder to answer has run out of time', ['new', 'old']],
])('the paths and the command are given if %s', async (_, peers) => {
  const { damage } = await verifyPin(busyNameOn(peers), '@home');
  expect(damage).toMatchObject({
    paths: ['/lost'],
    advice: expect.stringContaining('rm -r @home/'),
  });
});
