/** Generates docs/cli.md from the command definitions: `npm run docs`. A test keeps it current. */
import { writeFileSync } from 'node:fs';
import { Command, type Option } from 'commander';
import { withConnection } from '../../src/cli/connection.ts';
import { type ExitName, exitCodes } from '../../src/cli/exit-code.ts';
import { processIo } from '../../src/cli/io.ts';
import { createProgram, watchFlags } from '../../src/cli/program.ts';

const exitMeanings: Readonly<Record<ExitName, string>> = {
  ok: 'success',
  failure: 'any error not listed below',
  usage: 'an invalid option, field or configuration',
  'not found': 'no such member, pin, entry, content or file',
  conflict:
    'a version mismatch, a daemon that is not managed, or a removal that needs confirmation',
  'no leader': 'no leader is known, or it has no quorum; nothing was done',
  refused: 'a wrong token, certificate or network key, or a write to a leecher',
  'outcome unknown': 'the request may or may not have taken effect',
  'no agent': 'no responsive agent at the URL',
  'not now': 'a temporary condition or a timeout; the same command may succeed later',
  'not built': 'the feature is not available in this build',
};

function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [headings, headings.map(() => '---'), ...rows].map(line).join('\n');
}

const help = new Command().createHelp();
const optionRow = (option: Option): Row => [
  `\`${option.flags}\``,
  `${option.mandatory ? 'required: ' : ''}${help.optionDescription(option)}`,
];
const connectionOptions = withConnection(new Command()).options;

const nameOf = (command: Command): string =>
  command.parent?.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();

/** The commands that `--help` lists, without its own. */
const shownIn = (command: Command): Command[] =>
  command.commands.filter((one) => help.visibleCommands(command).includes(one));

const leavesOf = (command: Command): Command[] =>
  command.commands.length === 0 ? [command] : shownIn(command).flatMap(leavesOf);

const connects = ({ options }: Command): boolean => options.some(({ long }) => long === '--url');

type Row = readonly [term: string, meaning: string];

/** The arguments and options of a command, without `--watch` and the connection options. */
function rowsOf(command: Command): Row[] {
  const isOwn = ({ flags }: Option): boolean =>
    flags !== watchFlags &&
    (!connects(command) || !connectionOptions.some((common) => common.flags === flags));
  return [
    ...command.registeredArguments
      .filter(({ description }) => description !== '')
      .map((argument): Row => [`\`${argument.name()}\``, argument.description]),
    ...command.options.filter(isOwn).map(optionRow),
  ];
}

const item = ([term, meaning]: Row): string => `- ${term}: ${meaning}`;

/** An option that an earlier command has explained in the same words is only named. */
function entry(command: Command, explained: Set<string>): string {
  const rows = rowsOf(command);
  const repeated = rows.filter((row) => explained.has(item(row)));
  const items = rows.filter((row) => !repeated.includes(row)).map(item);
  for (const one of items) explained.add(one);
  const flags = repeated.flatMap(([term]) => term.match(/--[\w-]+/) ?? []);
  if (flags.length > 0) items.push(`- as above: ${flags.map((flag) => `\`${flag}\``).join(', ')}`);
  const usage = `${nameOf(command)} ${command.usage().replace('[options]', '').trim()}`.trim();
  const text = command.description().replace(/^./, (first) => first.toUpperCase());
  const alias = command.alias() ? ` Also \`${command.alias()}\`.` : '';
  return [`### \`${usage}\``, `${text}.${alias}`, items.join('\n')].join('\n\n').trim();
}

/** The commands under the headings of `--help`. */
function groupsOf(program: Command): string[] {
  const explained = new Set<string>();
  const groups = Map.groupBy(shownIn(program), (command) => command.helpGroup());
  return [...groups].flatMap(([heading, commands]) => [
    `## ${heading.replace(':', '')}`,
    ...commands.flatMap(leavesOf).map((command) => entry(command, explained)),
  ]);
}

export function cliDocs(): string {
  const program = createProgram(processIo, () => undefined);
  const commands = leavesOf(program);
  const offline = commands.filter((one) => !connects(one)).map((one) => `\`${nameOf(one)}\``);
  const exits = Object.entries(exitMeanings).map(([name, meaning]) => [
    String(exitCodes[name as ExitName]),
    name,
    meaning,
  ]);
  const parts = [
    '# Command line',
    'This page is generated from the commands by `npm run docs`.',
    'Results go to standard output; progress, notices and errors go to standard error. With `--json`, ' +
      'a failure prints `{"ok": false, "code", "detail", "exit"}`.',
    '## Terminals',
    'Help, tables and progress fit the terminal, or `$COLUMNS`. A table that is too wide leaves out minor columns, and moves long cells below their row. ' +
      'In a pipe, lines are never broken unless `$COLUMNS` is set. `$NO_COLOR` turns colour off.',
    '`top`, `members`, `health` and every command that ends in `ls`, `status` or `leader` take `-w, --watch [interval]`. It repeats them, by default every 2 s, until `q` or Ctrl-C.',
    'An agent whose standard error is a terminal logs sentences. Anywhere else it logs JSON lines.',
    '## Connection options',
    `All commands take these, except ${offline.join(', ')}.`,
    table(['option', 'meaning'], connectionOptions.map(optionRow)),
    'See also [how commands find the token](access.md#how-commands-find-the-token) and [how to write durations](configuration.md#values).',
    '## Exit codes',
    table(['code', 'name', 'meaning'], exits),
    'A command waits as long as its work takes, unless the agent ignores a probe for 10 s. ' +
      'If the leader is lost during a write, `pin` and `index` retry it safely. Other commands exit with code 7: check before you repeat them.',
    ...groupsOf(program),
  ];
  return `${parts.join('\n\n')}\n`;
}

if (import.meta.main) writeFileSync(new URL('../../docs/cli.md', import.meta.url), cliDocs());
