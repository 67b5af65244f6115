/**
 * kubo's `block rm`. It only ends the temporary pin of an upload that was not to be pinned, so a
 * block stays while another pin needs it.
 */
import type { CID } from 'multiformats/cid';
import { asAgentError } from '#base/error.ts';
import { pinKindOf } from '#base/wire/files/pin-kind.ts';
import { cidText } from '#content/ipld/cid-text.ts';
import { rawCidOf } from '#replication/adoption/their-pins.ts';
import type { Agent } from '../../agent.ts';
import { noteSubjects } from '../../server/audit-trail.ts';
import { writeOptionsOf } from '../../server/fields.ts';
import { sendLines } from '../streams.ts';
import { type KuboCall, type RpcCommand, some } from './command.ts';
import { targetOf } from './paths.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

/** A pin by CID has no size before its first copy. Until then, only uploads may keep its blocks. */
async function pinWithoutCopy({ pinset }: Deps): Promise<string | null> {
  for await (const { cid, given, bytes } of pinset.pins.ofUsers())
    if (bytes === null && !(await pinset.pins.withCopies(cid))?.verified) return given;
  return null;
}

const isInCopy = (agent: Deps, cid: CID): Promise<boolean> =>
  agent.reads.block({ cid: cidText(cid), root: null }).then(
    () => true,
    (thrown: unknown) =>
      asAgentError(thrown).code === 'not-found' ? false : Promise.reject(thrown),
  );

/** Resolves with the reason why the block stays, or with null. */
async function remove(
  agent: Deps,
  call: KuboCall,
  cid: CID,
  waiting: string | null,
): Promise<string | null> {
  const { pins } = agent.pinset;
  // `block put` stores a block with links under its raw CID.
  const pin = (await pins.latest(`${cid}`)) ?? (await pins.latest(rawCidOf(`${cid}`) ?? `${cid}`));
  if (pin === null) {
    if (await isInCopy(agent, cid)) return 'pinned: indirect';
    return call.options.flag('force') ? null : `ipld: could not find ${cid}`;
  }
  if (pinKindOf(pin) !== 'upload') return 'pinned: recursive';
  if (waiting !== null) return `the pin ${waiting} has no copy yet, and may need this block`;
  // The version keeps a pin that somebody has made permanent meanwhile.
  const unpin = { action: 'unpin', cid: pin.cid, expectedVersion: pin.version } as const;
  await pins.change([unpin], { ...writeOptionsOf(call.request), idempotencyKey: null });
  noteSubjects(call.request, [`${cid}`]);
  return null;
}

async function* removals(agent: Deps, call: KuboCall): AsyncGenerator<object> {
  const isQuiet = call.options.flag('quiet');
  const waiting = await pinWithoutCopy(agent);
  for (const path of call.args) {
    const { cid } = await targetOf(agent, path);
    const refusal = await remove(agent, call, cid, waiting);
    if (refusal !== null) yield { Hash: `${cid}`, Error: refusal };
    else if (!isQuiet) yield { Hash: `${cid}` };
  }
}

export const blockRemovalCommand = (agent: Deps): RpcCommand => ({
  name: 'block/rm',
  kind: 'write',
  args: some,
  options: [{ known: ['force', 'quiet'], short: { f: 'force', q: 'quiet' } }],
  run: (call) => sendLines(call.reply, removals(agent, call)),
});
