/** Makes a man page for the program and for each of its commands, from their own help. */
import type { Command } from 'commander';
import { processIo } from '#cli/io.ts';
import { createProgram } from '#cli/program.ts';

const escaped = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^[.']/gm, '\\&$&')
    .replace(/[^\0-\x7f]/gu, (sign) => {
      const code = sign.codePointAt(0)?.toString(16).toUpperCase() ?? '';
      return `\\[u${code.padStart(4, '0')}]`;
    });

/** The text of `--help`, with the examples that follow the options. */
function helpOf(command: Command): string {
  let text = '';
  command.configureOutput({
    writeOut: (part) => {
      text += part;
    },
    getOutHelpWidth: () => 72,
    getOutHasColors: () => false,
  });
  command.outputHelp();
  return text.trim();
}

function* pagesOf(command: Command, name: string, version: string): Generator<[string, string]> {
  const below = command.commands.filter((one) =>
    command.createHelp().visibleCommands(command).includes(one),
  );
  const others = [
    ...(command.parent === null ? [] : ['bellwether']),
    ...below.map((one) => `${name}-${one.name()}`),
  ];
  const lines = [
    `.TH ${escaped(name.toUpperCase())} 1 "" "Bellwether ${version}" "Bellwether manual"`,
    '.SH NAME',
    `${escaped(name)} \\- ${escaped(command.description())}`,
    '.SH DESCRIPTION',
    '.nf',
    escaped(helpOf(command)),
    '.fi',
    '.SH SEE ALSO',
    '.ad l',
    others.map((other) => `.BR ${escaped(other)} (1)`).join(',\n'),
  ];
  yield [`${name}.1`, `${lines.join('\n')}\n`];
  for (const one of below) yield* pagesOf(one, `${name}-${one.name()}`, version);
}

/** The pages by their file names. */
export async function manPages(version: string): Promise<Map<string, string>> {
  const program = await createProgram(processIo, () => undefined);
  return new Map(pagesOf(program, 'bellwether', version));
}
