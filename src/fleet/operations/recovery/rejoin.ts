/**
 * `rejoin`: moves the data folder of a stopped agent to another epoch, on an operator's command.
 * The log and the catalog, and with them the fence, are archived. Blocks and identity stay, and the
 * node restarts with an empty log. It never votes twice, because a key enters an epoch only once:
 * an epoch that it has left is refused for ever.
 */
import { z } from 'zod';
import type { EpochId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { archiveName, beginChange, prepared } from '#cluster/datadir/atomic-swap.ts';
import { pastEpochsMax } from '#cluster/datadir/data-folder.ts';
import { openLogStore } from '#cluster/log/log-store.ts';
import { loadIdentity } from '#cluster/mesh/identity.ts';
import { clashFile } from '#cluster/trust/identity-clash.ts';
import { isAstray, memberFileOf, openStopped } from './new-epoch.ts';

export interface Rejoined {
  readonly name: string;
  readonly leftEpoch: EpochId;
  readonly epoch: EpochId;
  readonly archive: string;
}

const epochIdSchema = z.string().regex(/^[0-9a-f]{32}$/);

export async function rejoinEpoch(options: {
  readonly data: string;
  readonly epoch: string;
  readonly wallMs: number;
}): Promise<Rejoined> {
  const { epoch } = options;
  if (!epochIdSchema.safeParse(epoch).success)
    throw new AgentError(
      'bad-request',
      `--accept-epoch: got '${epoch}'. It takes the 32 hex digits of an epoch id; ` +
        '`status` on a member of that epoch shows it',
    );
  const folder = openStopped(options.data);
  try {
    const member = memberFileOf(folder);
    if (member.clusterId === epoch)
      throw new AgentError(
        'bad-request',
        `--accept-epoch: ${epoch} is the id of the cluster. It takes that of an epoch: ` +
          '`status` on a member of that epoch shows both',
      );
    if (member.epoch === epoch)
      throw new AgentError('conflict', `${member.name} is in epoch ${epoch} already`);
    if (member.pastEpochs.includes(epoch))
      throw new AgentError(
        'epoch-mismatch',
        `${member.name} has been in epoch ${epoch} and may have voted there; it can come back ` +
          `only as a new node: ${isAstray(member) ? '' : '`leave` where it is now, then '}` +
          '`repair --as-new-node`',
      );
    if (member.pastEpochs.length >= pastEpochsMax)
      throw new AgentError('conflict', `${member.name} has been in ${pastEpochsMax} epochs`);
    const { peerId } = await loadIdentity(folder.path, { create: false });
    const log = await openLogStore({
      dir: prepared(folder.path, 'log'),
      clusterId: member.clusterId,
      epoch,
      identity: peerId,
    });
    await log.close();
    const what = 'rejoin';
    const archive = beginChange(folder.path, {
      version: 1,
      what,
      archive: archiveName(what, options.wallMs),
      moves: ['log', 'catalog', 'incoming', clashFile],
      node: {
        ...member,
        epoch,
        epochNumber: 0,
        parentEpoch: null,
        pastEpochs: [...member.pastEpochs, member.epoch],
        certificate: null, // until it is admitted there
        bootstrap: false,
      },
    });
    return { name: member.name, leftEpoch: member.epoch, epoch, archive };
  } finally {
    folder.release();
  }
}
