/** The options that the commands which make pins share. */
import { type Command, InvalidArgumentError, Option } from 'commander';
import { listOf } from '#cluster/config/as-typed.ts';
import { parseWholeNumber, repeated, waitMs } from './option-values.ts';

/** An empty term, as from an unset shell variable, would remove the rule. */
function ruleTerms(text: string, earlier?: string[]): string[] {
  if (listOf(text).length > 0) return repeated(text, earlier);
  throw new InvalidArgumentError('It takes a node or a tag; --anywhere removes a rule.');
}

export const withRuleOptions = (command: Command, owner = 'pin'): Command =>
  command
    .option(
      '--on <node|key=value>',
      'only on this node, or on nodes with this tag; repeat for each',
      ruleTerms,
    )
    .addOption(new Option('--anywhere', `remove the ${owner}'s rule`).conflicts('on'))
    .addOption(
      new Option('--everywhere', 'a copy on every node that may hold it').conflicts('max'),
    );

export const withWaitOptions = (command: Command): Command =>
  command
    .option(
      '--wait [duration]',
      'wait for the minimum of copies in every case, and for this long if a time is given ' +
        '(default: new content waits until a minute passes without progress)',
      waitMs,
    )
    .option('--no-wait', 'end at once, while one machine may have the only copy');

export const keepOption = (): Option =>
  new Option(
    '--keep <count>',
    'versions that stay pinned, up to 50 (default: 10, and for a day those before a removal)',
  ).argParser(parseWholeNumber);

export interface RuleFields {
  readonly on?: string[];
  readonly everywhere?: true;
}

/** Options that are not given are left out. */
export function ruleFieldsOf(options: Readonly<Record<string, unknown>>): RuleFields {
  const on = options.anywhere ? [] : (options.on as string[] | undefined)?.flatMap(listOf);
  return { ...(on && { on }), ...(options.everywhere === true && { everywhere: true }) };
}
