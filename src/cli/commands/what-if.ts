/** The `what-if` command. */

import type { Command } from 'commander';
import type { LossOutcome } from '../../client/index.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { repeated } from '../option-values.ts';
import { clean, sizeOf } from '../table.ts';
import { wrapped } from '../terminal.ts';

function outcomeText(outcome: LossOutcome): string {
  const { lose, alreadyDown, quorum, leader, failureTolerance, pins, pinsBelowMin } = outcome;
  const down = alreadyDown.length === 0 ? '' : ` (already down: ${alreadyDown.join(', ')})`;
  const kept = `kept; ${failureTolerance || 'none'} of the remaining voters may fail`;
  const lines = [
    `Without ${lose.join(', ')}${down}:`,
    `  quorum          ${quorum ? kept : 'lost'}`,
    `  leader          ${leader ?? 'none, so no writes and no repairs'}`,
    `  pins lost       ${outcome.pinsLost} of ${pins}`,
    `  below minimum   ${pinsBelowMin} at first, ${outcome.pinsStayingBelowMin} after repairs`,
    `  repairs copy    ${sizeOf(outcome.bytesToCopy)}`,
    ...outcome.notes.map((note) => `Note: ${note}.`),
  ];
  return `${lines.map(clean).join('\n')}\n`;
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
  print(outcome, () => wrapped(outcomeText(outcome)));
}

export function addWhatIfCommand(program: Command, act: Act): void {
  program
    .command('what-if')
    .description('show what the loss of some nodes or of a zone would do; changes nothing')
    .command('lose', { isDefault: true })
    .description('show the quorum, the leader and the pins without these nodes')
    .argument('[names...]')
    .option('--zone <zone>', 'lose every node of this zone; repeat for each', repeated)
    .action(act(whatIf));
}
