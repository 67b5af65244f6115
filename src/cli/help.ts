/** The short `--help`, the `help` command with its topics, and what follows a command's help. */
import { type Command, Help, type HelpConfiguration } from 'commander';
import { exitCodes } from './exit-code.ts';
import { everyday, examples, lookAlikesOf, type Topic, topics } from './help-texts.ts';
import type { Io } from './io.ts';
import { columns, linesWithin, wrapText } from './terminal.ts';

const columnsDefault = 80;
export const helpColumns = (): number => columns() ?? columnsDefault;

type Item = readonly [term: string, text: string];

/** Commander leaves descriptions unbroken beside a wide first column, so that is kept narrow. */
const narrow = {
  minWidthToWrap: 16,
  subcommandTerm: (command: Command) => [command.name(), ...command.aliases()].join('|'),
};

/** Such as `pin rm`. */
export const fullNameOf = (command: Command): string =>
  command.parent?.parent ? `${fullNameOf(command.parent)} ${command.name()}` : command.name();

export const commandsIn = (program: Command, topic: Topic): Command[] =>
  topic.commands
    .split(' ')
    .flatMap((name) => program.commands.filter((one) => one.name() === name));

const paragraph = (text: string): string => `${linesWithin(text, helpColumns()).join('\n')}\n`;

function section(heading: string, items: readonly Item[]): string {
  const helper = Object.assign(new Help(), narrow, { helpWidth: helpColumns() });
  const width = Math.max(...items.map(([term]) => term.length));
  const lines = items.map(([term, text]) => helper.formatItem(term, width, text, helper));
  return `${heading}:\n${lines.join('\n')}\n`;
}

const headOf = (program: Command): string =>
  `Usage: bellwether COMMAND [options]\n\n${paragraph(program.description())}`;

const shortText = (program: Command): string =>
  [
    headOf(program),
    section('Everyday commands', Object.entries(everyday)),
    section(
      'Topics',
      topics.map(({ name, summary }) => [name, summary]),
    ),
    paragraph("'bellwether help TOPIC' lists a topic's commands, and 'help --all' lists all.") +
      paragraph("'bellwether help COMMAND' shows a command's options."),
  ].join('\n');

const topicText = (program: Command, topic: Topic): string =>
  section(
    topic.heading,
    commandsIn(program, topic).map((one) => [narrow.subcommandTerm(one), one.description()]),
  );

function allText(program: Command): string {
  const options = new Help().visibleOptions(program);
  const exits = Object.entries(exitCodes).map(([name, code]) => `${code} ${name}`);
  return [
    headOf(program),
    section(
      'Options',
      options.map(({ flags, description }) => [flags, description]),
    ),
    ...topics.map((topic) => topicText(program, topic)),
    paragraph(`Exit codes: ${exits.join(', ')}`),
  ].join('\n');
}

/** The help of a command, given by its words, or of a topic. */
function showHelp(program: Command, words: readonly string[], io: Io): void {
  const topic = topics.find(({ name }) => name === words.join(' '));
  if (topic !== undefined) {
    io.out(topicText(program, topic));
    return;
  }
  let command = program;
  for (const word of words) {
    const below = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (below !== undefined) command = below;
    else if (command === program) {
      const names = topics.map(({ name }) => name).join(', ');
      const text = `error: no command or topic is named '${word}'. The topics are ${names}`;
      program.error(paragraph(text).trimEnd());
    } else break;
  }
  command.outputHelp();
}

export function addHelpCommand(program: Command, io: Io): void {
  program
    .helpCommand(false)
    .command('help')
    .description("show a command's options, or the commands of a topic")
    .argument('[words...]', 'a command, such as pin add, or a topic')
    .option('--all', 'list every command, and the exit codes')
    .action((words: string[], { all }: { all?: true }) =>
      all && words.length === 0 ? io.out(allText(program)) : showHelp(program, words, io),
    );
}

function afterText(name: string): string {
  const lines = examples[name]?.map((example) => `  bellwether ${example}\n`);
  const others = lookAlikesOf(name);
  return [
    lines === undefined ? '' : `\nExamples:\n${wrapText(lines.join(''))}`,
    others.length === 0 ? '' : `\n${section('See also', others)}`,
  ]
    .join('')
    .trimEnd();
}

export function configureHelp(command: Command): void {
  const own: HelpConfiguration = command.parent === null ? { formatHelp: shortText } : {};
  command.configureHelp({ ...narrow, ...own });
  command.addHelpText('after', () => afterText(fullNameOf(command)));
}
