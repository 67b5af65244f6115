/**
 * The commands for a lost quorum or a damaged store. `recover` calls a running survivor and shows
 * what may be lost before it acts. `rejoin` and `repair` work on the data folder of a stopped node.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import { firstAnswering } from '#api/client/connect.ts';
import type { Client, ForcedEpoch, RecoveryPlan } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import type { Run } from '../command.ts';
import { runAndReport, withAgentClient, withConnection } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import type { Io } from '../io.ts';
import {
  type PassphraseOptions,
  passphraseOf,
  withPassphraseOptions,
  withSpellings,
} from '../passphrase.ts';
import { programText } from '../program-name.ts';
import { askLine } from '../prompt.ts';
import { wrapText } from '../terminal.ts';

/** How long the agent may take to stop and to lead in the new epoch. */
const beginMsMax = 60_000;
/** The survivors may list their copies for a minute. */
const planMsMax = 120_000;
const pollMs = 200;

type Options = Readonly<Record<string, unknown>> & { readonly json?: boolean };

function planText(plan: RecoveryPlan): string {
  const stateOf = ({ answers, error }: RecoveryPlan['voters'][number]): string => {
    if (!answers) return `lost (${error})`;
    return error === null ? 'answers' : `answers, but ${error}`;
  };
  const voters = plan.voters.map((voter) => `  ${voter.name}: ${stateOf(voter)}\n`).join('');
  const { count, first } = plan.pinsOnlyOnLost;
  const pins = first.map((pin) => `  ${pin}\n`).join('') + (count > first.length ? '  ...\n' : '');
  const warnings = plan.warnings.map((text) => `- ${text}\n`).join('');
  return (
    `${plan.name} is in epoch ${plan.epoch} (${plan.epochId}); its log ends at entry ` +
    `${plan.lastIndex}, entry ${plan.commitIndex} is known to be committed.\n` +
    `Voters of this epoch:\n${voters}` +
    `Members that do not answer: ${plan.lostMembers.join(', ') || 'none'}\n` +
    `Pins without a whole copy on the others: ${count}\n${pins}${warnings}`
  );
}

/** The old epoch's number, from the flag or from a prompt. */
async function confirmed(plan: RecoveryPlan, options: Options, io: Io): Promise<number> {
  if (typeof options.yesOldEpoch === 'string') return Number(options.yesOldEpoch);
  const line = await askLine(io, 'Type the number of the old epoch to begin a new one: ');
  if (line !== null) return Number(line);
  throw new ExitError('usage', `nothing was typed; --yes-old-epoch ${plan.epoch} confirms as well`);
}

/** Waits until the agent has come back and leads in the new epoch. */
async function begun(client: Client, forced: ForcedEpoch): Promise<void> {
  const endMs = performance.now() + beginMsMax;
  for (let last = 'nothing'; ; await wait(pollMs)) {
    try {
      const { cluster, election } = await client.getStatus();
      if (cluster.epochId === forced.epochId && election.acting) return;
      last = `epoch ${cluster.epochId}, ${election.acting ? 'acting' : 'not acting'}`;
    } catch (thrown) {
      last = errorText(thrown);
    }
    if (performance.now() > endMs)
      throw new ExitError(
        'outcome unknown',
        `the agent does not lead in epoch ${forced.epochId} yet: ${last}`,
      );
  }
}

async function recover(options: Options, io: Io) {
  if (options.forceNewEpoch !== true)
    throw new ExitError('usage', 'recover: --force-new-epoch is required');
  return withAgentClient(options, io, async (agents) => {
    const client = await firstAnswering(agents);
    const plan = await client.getRecoveryPlan({}, { timeoutMs: planMsMax });
    if (!options.json) io.err(wrapText(planText(plan)));
    if (plan.quorum)
      throw new ExitError(
        'refused',
        'a majority of the voters answers, so there is nothing to recover',
      );
    const oldEpoch = await confirmed(plan, options, io);
    if (oldEpoch !== plan.epoch)
      throw new ExitError('refused', `got ${oldEpoch}; the old epoch is ${plan.epoch}`);
    const forced = await client.forceNewEpoch({ body: { oldEpoch } });
    await begun(client, forced);
    const text =
      `${plan.name} leads alone in epoch ${forced.epoch} (${forced.epochId}).\n` +
      'Each of the others, once it is back: stop its agent, then on its machine\n' +
      `  ${programText()} rejoin --accept-epoch ${forced.epochId} --data FOLDER\n`;
    return { value: { plan, ...forced }, text };
  });
}

async function rejoin(options: Options) {
  const { rejoinEpoch } = await import('#fleet/operations/recovery/rejoin.ts');
  const done = await rejoinEpoch({
    data: String(options.data),
    epoch: String(options.acceptEpoch),
    wallMs: Date.now(),
  });
  const text =
    `${done.name} has left epoch ${done.leftEpoch}; its log and catalog are in ${done.archive}.\n` +
    `Start its agent: it takes what epoch ${done.epoch} has. Its blocks are kept.\n`;
  return { value: done, text };
}

async function repairStore(options: Options & PassphraseOptions, io: Io) {
  if (options.force === true && options.asNewNode !== true)
    throw new ExitError('usage', 'repair: --force goes with --as-new-node and does nothing else');
  const { repair } = await import('#fleet/operations/recovery/repair.ts');
  const how = {
    data: String(options.data),
    from: typeof options.from === 'string' ? options.from : null,
    asNewNode: options.asNewNode === true,
    force: options.force === true,
    wallMs: Date.now(),
  };
  const given = await passphraseOf(options, io, { isNew: false });
  const done = await withSpellings(given, (passphrase) => repair({ ...how, passphrase }));
  const found = done.damage === null ? 'Nothing is damaged.' : `${done.damage}.`;
  const kept = done.archive === null ? '' : `What was there is in ${done.archive}.\n`;
  return { value: done, text: `${found}\n${kept}Now: ${done.next}.\n` };
}

export function addRecoveryCommands(program: Command, io: Io, exit: Run): void {
  const recoverCommand = program
    .command('recover')
    .description(
      'start a new epoch with this node as the only voter, after quorum is lost for good',
    )
    .option('--force-new-epoch', 'required; confirms that a new epoch is to be forced')
    .option('--yes-old-epoch <number>', 'skip the prompt by giving the number of the old epoch')
    .action((options: Options) => runAndReport(io, exit, options, () => recover(options, io)));
  withConnection(recoverCommand);
  program
    .command('rejoin')
    .description('move a stopped node to a new epoch; archives its log and keeps its blocks')
    .requiredOption('--accept-epoch <id>', 'the epoch to join, as `status` shows it on its nodes')
    .requiredOption('--data <folder>', 'data folder of the stopped agent')
    .option('--json', 'print the result as JSON')
    .action((options: Options) => runAndReport(io, exit, options, () => rejoin(options)));
  withPassphraseOptions(program.command('repair'), 'open the file of --from')
    .description('repair the store of a stopped node where that is safe; keeps its blocks')
    .requiredOption('--data <folder>', 'data folder of the stopped agent')
    .option('--from <file>', 'a backup made by another member of this cluster')
    .option(
      '--as-new-node',
      'discard the identity to join again, if the log is lost or the node has left',
    )
    .option('--force', 'with --as-new-node: also reset a healthy node, to join another cluster')
    .option('--json', 'print the result as JSON')
    .action((options: Options) => runAndReport(io, exit, options, () => repairStore(options, io)));
}
