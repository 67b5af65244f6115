/** The `what-if` command. */

import { type Command, InvalidArgumentError } from 'commander';
import type { ArrivalOutcome, InputOf, LossOutcome } from '#api/client/index.ts';
import { parseSize } from '#base/units.ts';
import { daemonTitle } from '#base/wording/daemon-text.ts';
import { plural } from '#base/words.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { repeated } from '../option-values.ts';
import { clean, sizeOf } from '../table.ts';
import { wrapText } from '../terminal.ts';

function outcomeText(outcome: LossOutcome): string {
  const { lose, alreadyDown, quorum, leader, failureTolerance, pins, pinsBelowMin } = outcome;
  const down = alreadyDown.length === 0 ? '' : ` (already down: ${alreadyDown.join(', ')})`;
  const kept = `kept; ${failureTolerance || 'none'} of the remaining voters may fail`;
  const ended = (outcome.daemonsLost ?? []).map((type) => daemonTitle(type));
  const lines = [
    `Without ${lose.join(', ')}${down}:`,
    `  quorum          ${quorum ? kept : 'lost'}`,
    `  leader          ${leader ?? 'none, so no writes and no repairs'}`,
    `  pins lost       ${outcome.pinsLost} of ${pins}`,
    `  below minimum   ${pinsBelowMin} at first, ${outcome.pinsStayingBelowMin} after repairs`,
    `  repairs copy    ${sizeOf(outcome.bytesToCopy)}`,
    ...(ended.length === 0 ? [] : [`  daemons lost    ${ended.join(', ')}`]),
    ...outcome.notes.map((note) => `Note: ${note}.`),
  ];
  return `${lines.map(clean).join('\n')}\n`;
}

function arrivalText({
  bytesMissing,
  bytesMoved,
  pins,
  fill,
  from,
  notes,
}: ArrivalOutcome): string {
  const lines = [
    `The new machine would receive about ${sizeOf(bytesMissing + bytesMoved)} in ` +
      `${plural(pins, 'pin')}, and be ${Math.round(100 * fill)}% full:`,
    ...(bytesMissing > 0 ? [`  ${sizeOf(bytesMissing)} of copies that are missing today`] : []),
    ...from.map(({ node, bytes }) => `  ${sizeOf(bytes)} from ${node}`),
    ...notes.map((note) => `Note: ${note}.`),
  ];
  return `${lines.map(clean).join('\n')}\n`;
}

function size(text: string): number {
  const bytes = /^\d+$/.test(text) ? Number(text) : parseSize(text);
  if (bytes === null || bytes < 1) throw new InvalidArgumentError('It takes a size such as 4TB.');
  return Math.round(bytes);
}

async function whatIf({ client, args, options, print }: Context): Promise<void> {
  const lose = args.filter((name) => name !== undefined);
  const zone = (options.zone ?? []) as string[];
  if (lose.length + zone.length === 0)
    throw new ExitError(
      'usage',
      "name what is lost: 'what-if lose NAME...' or 'what-if --zone ZONE'",
    );
  const outcome = await client.whatIf({ lose, zone });
  print(outcome, () => wrapText(outcomeText(outcome)));
}

export function addWhatIfCommand(program: Command, act: Act): void {
  const command = program
    .command('what-if')
    .description('show what the loss of nodes or a new machine would do; changes nothing');
  command
    .command('lose', { isDefault: true })
    .description('show the quorum, the leader and the pins without these nodes')
    .argument('[names...]')
    .option('--zone <zone>', 'lose every node of this zone; repeat for each', repeated)
    .action(act(whatIf));
  command
    .command('add')
    .description('show what a new machine would receive')
    .requiredOption('--bytes <size>', 'its room for content, such as 4TB', size)
    .option('--zone <zone>', 'its zone (default: default)')
    .option('--tag <key=value>', 'one of its tags; repeat for each', repeated)
    .action(
      act(async ({ client, options, print }) => {
        const { bytes, zone, tag } = options as InputOf<'whatIfAdded'>;
        const outcome = await client.whatIfAdded({ bytes, zone, tag });
        print(outcome, () => wrapText(arrivalText(outcome)));
      }),
    );
}
