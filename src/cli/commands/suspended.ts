/** The `suspended` command: lists and resumes what a restore has suspended. */
import { type Command, Option } from 'commander';
import type { Act, Context } from '../command.ts';
import { tableOf } from '../table.ts';

const itemsText = (items: readonly Record<'id' | 'kind' | 'title', string>[]): string =>
  tableOf(
    ['ID', 'KIND', 'WHAT'],
    items.map(({ id, kind, title }) => [id, kind, title]),
  );

async function run({ client, options, print }: Context): Promise<void> {
  const { resume: ids, resumeAll: all } = options as { resume?: string[]; resumeAll?: true };
  if (ids === undefined && all === undefined) {
    const { suspended } = await client.listSuspended();
    const text = suspended.length === 0 ? 'nothing is suspended\n' : itemsText(suspended);
    return print({ suspended }, () => text);
  }
  const { resumed } = await client.resumeSuspended({ body: { ids, all } });
  const text = resumed.length === 0 ? 'nothing is suspended\n' : `resumed:\n${itemsText(resumed)}`;
  print({ resumed }, () => text);
}

export function addSuspendedCommand(program: Command, act: Act): void {
  program
    .command('suspended')
    .description('list or resume the public content, shares and tokens that a restore suspended')
    .option('--resume <id...>', 'open these again, by the ids in the list')
    .addOption(new Option('--resume-all', 'open all of them again').conflicts('resume'))
    .action(act(run));
}
