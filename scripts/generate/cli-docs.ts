/** Generates docs/cli.md from the command definitions: `npm run docs`. A test keeps it current. */
import { writeFileSync } from 'node:fs';
import { Command, type Option } from 'commander';
import { watchFlags } from '#cli/act.ts';
import { withConnection } from '#cli/connection.ts';
import { type ExitName, exitCodes } from '#cli/exit-code.ts';
import { commandsIn, fullNameOf as nameOf } from '#cli/help.ts';
import { topics } from '#cli/help-texts.ts';
import { processIo } from '#cli/io.ts';
import { createProgram } from '#cli/program.ts';

const exitMeanings: Readonly<Record<ExitName, string>> = {
  ok: 'success',
  failure: 'any error not listed below',
  usage: 'an invalid option, field or configuration',
  'not found': 'no such member, pin, entry, content or file',
  conflict: 'a version mismatch, an unmanaged daemon, or a missing confirmation',
  'no leader': 'no leader is known, or it has no quorum; nothing was done',
  refused: 'a wrong token, certificate or network key, or a write to a leecher',
  'outcome unknown': 'the request may or may not have taken effect',
  'no agent': 'no responsive agent at the URL',
  'not now': 'a temporary condition or a timeout; a repeat may succeed',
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

/** The commands that the help lists. */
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

/** By its line, the first command that has each argument and option. */
type Explained = Map<string, string>;

/** Explains each row once. Later commands name it, and say where it is explained. */
function rowsText(command: Command, explained: Explained): string {
  const name = nameOf(command);
  const rows = rowsOf(command);
  for (const line of rows.map(item)) if (!explained.has(line)) explained.set(line, name);
  const groups = Map.groupBy(rows, (row) => explained.get(item(row)));
  const own = groups.get(name) ?? [];
  groups.delete(name);
  const shared = [...groups].map(([first, some]) => {
    const terms = some.map(([term]) => term.replace(/ [<[].*/, '`'));
    return `${terms.join(', ')}: see \`${first}\`.`;
  });
  return [own.map(item).join('\n'), shared.join(' ')].filter(Boolean).join('\n\n');
}

function entry(command: Command, explained: Explained): string {
  const name = nameOf(command);
  const usage = `${name} ${command.usage().replace('[options]', '').trim()}`.trim();
  const text = command.description().replace(/^./, (first) => first.toUpperCase());
  const alias = command.alias() ? ` Also \`${command.alias()}\`.` : '';
  return [`### \`${usage}\``, `${text}.${alias}`, rowsText(command, explained)]
    .filter(Boolean)
    .join('\n\n');
}

/** The commands under the headings of `help --all`. */
const groupsOf = (program: Command, explained: Explained = new Map()): string[] =>
  topics.flatMap((topic) => [
    `## ${topic.heading}`,
    ...commandsIn(program, topic)
      .flatMap(leavesOf)
      .map((command) => entry(command, explained)),
  ]);

const topicLinks = topics.map(
  ({ name, heading }) => `[${name}](#${heading.toLowerCase().replaceAll(' ', '-')})`,
);

export async function cliDocs(): Promise<string> {
  const program = await createProgram(processIo, () => undefined);
  const commands = topics.flatMap((topic) => commandsIn(program, topic)).flatMap(leavesOf);
  const offline = commands.filter((one) => !connects(one)).map((one) => `\`${nameOf(one)}\``);
  const exits = Object.entries(exitMeanings).map(([name, meaning]) => [
    String(exitCodes[name as ExitName]),
    name,
    meaning,
  ]);
  const parts = [
    '# Command line',
    'This page lists every command by topic. `npm run docs` generates it from the commands.',
    '`bellwether --help` shows the everyday commands. `bellwether help TOPIC` lists one topic, ' +
      '`bellwether help --all` lists all commands, and `bellwether help pin add` explains one, with examples.',
    `The topics are ${topicLinks.join(', ')}.`,
    'Results go to standard output; progress, notices and errors go to standard error. With `--json`, ' +
      'a failure prints `{"ok": false, "code", "detail", "exit"}`.',
    '## Terminals',
    'Help, tables and progress fit the terminal, or `$COLUMNS`. A wider table leaves out minor columns, and moves long cells below their row. ' +
      'In a pipe, only `$COLUMNS` breaks lines. `$NO_COLOR` turns colour off.',
    '`top`, `members`, `health` and commands ending in `ls`, `status` or `leader` take `-w, --watch [interval]`. It repeats them, by default every 2 s, until `q` or Ctrl-C.',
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

if (import.meta.main) writeFileSync(new URL('../../docs/cli.md', import.meta.url), await cliDocs());
