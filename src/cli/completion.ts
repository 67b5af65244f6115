/**
 * Adds `completion SHELL`, and the hidden command `complete` that its scripts call. The library
 * completes commands and options. Paths are left to the shell, and names are asked of the agent.
 */
import tab from '@bomb.sh/tab/commander';
import { type Command, type Option, Command as Parser } from 'commander';
import type { Client } from '#api/client/index.ts';
import { within } from '#base/system/deadline.ts';
import { roles } from '#base/wire/cluster/member.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import { type ConnectionOptions, clientOf, withConnection } from './connection.ts';
import type { Io } from './io.ts';

/**
 * The library's bash script needs a function from the package bash-completion, which servers often
 * lack, and does not let bash complete file names.
 */
const bashAddition = `declare -F _get_comp_words_by_ref >/dev/null || _get_comp_words_by_ref() {
  words=("\${COMP_WORDS[@]}") cword=$COMP_CWORD
  cur=\${words[cword]} prev=\${words[cword - 1]}
}
complete -o default -F __bellwether_complete bellwether
`;

/** The last line of an answer tells the script whether the shell may complete file names. */
const withFiles = ':0\n';
const withoutFiles = ':4\n';
const agentMsMax = 1500;

/** The value that the cursor is in. */
interface Place {
  /** Such as `pin ls`. */
  readonly command: string;
  /** The option, such as `--node <name>`, or the argument, such as `<name>`. */
  readonly value: string;
}

/** null within a command's name or an option's name. */
function placeOf(program: Command, words: readonly string[]): Place | null {
  let command = program;
  let option: Option | undefined;
  let position = 0;
  const path: string[] = [];
  for (const word of words.slice(0, -1)) {
    const below = command.commands.find((one) => [one.name(), ...one.aliases()].includes(word));
    if (option !== undefined) option = undefined;
    else if (/^-./.test(word))
      option = command.options.find((one) => one.required && [one.long, one.short].includes(word));
    else if (below === undefined) position += 1;
    else {
      command = below;
      path.push(below.name());
    }
  }
  if (option !== undefined) return { command: path.join(' '), value: option.flags };
  const { registeredArguments: all } = command;
  const argument = all[position] ?? all.find(({ variadic }) => variadic);
  if (words.at(-1)?.startsWith('-')) return null;
  // `why NAME` is short for `why node NAME`.
  if (path.join(' ') === 'why' && position === 0) return { command: 'why', value: '<name>' };
  if (argument === undefined) return null;
  return { command: path.join(' '), value: `<${argument.name()}>` };
}

const takesMember = /^(drain|undrain|forget|revoke|why-not|why node|health|role set|what-if lose)$/;

const takesPin = /^(ls|cat|du|get|pin add|pin rm)$/;
const offeredMax = 1000;

type Source = (client: Client, begun: string) => Promise<string[]>;

const members: Source = async (client) =>
  (await client.listMembers()).members.map(({ name }) => name);

const names = async (client: Client): Promise<string[]> =>
  (await client.listNames({ limit: offeredMax })).names.map(({ name }) => name);

/** Completes the names of pins or, after an `@`, versioned names. */
const pins: Source = async (client, begun) => {
  if (begun.startsWith('@')) return (await names(client)).map((name) => `@${name}`);
  const page = await client.listFiles({ contains: begun, limit: offeredMax });
  return page.pins.map(({ name }) => name);
};

function sourceOf({ command, value }: Place): Source | null {
  if (command === 'why')
    return async (client, begun) => [
      ...['leader', 'election', 'node'],
      ...(await members(client, begun).catch(() => [])),
    ];
  const isMember = /^<(names?|node)>$/.test(value) && takesMember.test(command);
  if (isMember || /^--(node|to) <name>/.test(value)) return members;
  if (/^<(target|cid)>$/.test(value) && takesPin.test(command)) return pins;
  if (value === '<name>' && /^(name |sync$)/.test(command)) return names;
  if (value.endsWith('<role>')) return async () => [...roles];
  if (value === '<daemon>') return async () => [...daemonTypes, 'kubo'];
  if (value !== '<key>' || !command.startsWith('config ')) return null;
  return async (client) =>
    (await client.listSettings()).settings
      .filter(({ clusterWide }) => clusterWide || command === 'config get')
      .map(({ key }) => key);
}

/** Asks the agent that the words so far select. Without one, there is nothing to offer. */
async function namesFrom(source: Source, words: readonly string[], io: Io): Promise<string[]> {
  const parser = withConnection(new Parser()).exitOverride();
  let client: Client | null = null;
  try {
    parser.configureOutput({ writeErr: () => undefined }).parseOptions(words.slice(0, -1));
    client = clientOf({ ...parser.opts<ConnectionOptions>(), stale: true }, io);
    return await within(agentMsMax, 'names', source(client, words.at(-1) ?? ''));
  } catch {
    return [];
  } finally {
    await client?.close();
  }
}

/** Call it after all other commands have been added. */
export function addCompletionCommand(program: Command, io: Io): void {
  const library = tab(program, { completionCommandName: 'completion' });
  const commandNamed = (name: string): Command | undefined =>
    program.commands.find((command) => command.name() === name);
  commandNamed('completion')
    ?.description('print a completion script for bash, zsh or fish')
    .hook('postAction', ({ args: [shell] }) => {
      if (shell === 'bash') io.out(bashAddition);
    });
  commandNamed('complete')?.action(async (words: string[]) => {
    const place = placeOf(program, words);
    if (place !== null && /(file|folder|path)>$/.test(place.value)) return io.out(withFiles);
    const source = place && sourceOf(place);
    if (source === null) return library.parse(words);
    // Only plain names are offered, because the shell expands special characters.
    const offered = [...new Set(await namesFrom(source, words, io))].filter(
      (name) => /^@?[\w.-]+$/.test(name) && name.startsWith(words.at(-1) ?? ''),
    );
    io.out(`${offered.map((name) => `${name}\n`).join('')}${withoutFiles}`);
  });
}
