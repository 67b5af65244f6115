/**
 * Fits text to the terminal, and colours it. In a pipe there is no width unless COLUMNS gives one,
 * and no colour, so scripts see whole lines.
 */
import { styleText } from 'node:util';
import stringWidth from 'fast-string-width';
import { wrapAnsi } from 'fast-wrap-ansi';

export interface Terminal {
  /** Set if standard output is a terminal. */
  readonly screen?: { readonly columns: number } | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
}

const columnsMin = 20;
/** A longer first column is not a label, so the following lines do not hang below the second. */
const labelColumnsMax = 26;

/** A process runs one command, so its output has one terminal. */
let current: Terminal = { env: {} };

export function useTerminalOf(io: Terminal): void {
  current = io;
}

/** The width that output must fit, or null. It follows a terminal that is resized. */
export function columns(): number | null {
  const width = Number(current.env.COLUMNS) || current.screen?.columns;
  return width ? Math.max(columnsMin, Math.floor(width)) : null;
}

export function paint(colour: 'red' | 'yellow' | 'green' | 'dim', text: string): string {
  const { env, screen } = current;
  if (screen === undefined || env.NO_COLOR || env.TERM === 'dumb') return text;
  return styleText(colour, text, { validateStream: false });
}

/** The columns that the text takes: two for a wide character, none for a colour or an accent. */
export const widthOf = (text: string): number => stringWidth(text);

/** Shortens the text in its middle, which keeps the end of a file's name. */
export function shortenMiddle(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  const characters = [...text];
  const head = characters.slice(0, Math.floor(width / 2));
  const tail = characters.slice(head.length).slice(-width);
  while (head.length + tail.length > 0 && widthOf(`${head.join('')}…${tail.join('')}`) > width)
    if (tail.length > head.length) tail.shift();
    else head.pop();
  return `${head.join('')}…${tail.join('')}`;
}

/** Stands for a space at which no line is broken. It is a noncharacter. */
const joiner = '\ufdd0';

/**
 * Breaks text at spaces. A word is never broken, so a CID can be copied, and neither is a command
 * in quotes that fits a line.
 */
export function linesWithin(text: string, width: number): string[] {
  const joined = text.replace(/`[^`]*`|'bellwether [^']*'/g, (command) =>
    widthOf(command) > width ? command : command.replaceAll(' ', joiner),
  );
  return wrapAnsi(joined, width).replaceAll(joiner, ' ').split('\n');
}

/** A label and its text, whose further lines hang below the first. The label may be coloured. */
export function labelled(label: string, labelWidth: number, text: string): string {
  const width = columns();
  const lines = width === null ? [text] : linesWithin(text, width - labelWidth);
  return `${label}${lines.join(`\n${' '.repeat(labelWidth)}`)}\n`;
}

/** A line that ends in a command to copy, which stands alone or after a colon. */
const endsInCommand =
  /^( *|.*?: )((?:bellwether|node \S+(?:\.mjs|\.ts|\/bellwether)|export(?= \w+=)|\w+ctl) .*)$/;

/** Breaks a command between its words so that a shell still takes it. */
function wrapCommand(command: string, width: number): string {
  const lines: string[] = [];
  for (const word of command.match(/(?:\\.|'[^']*'|"[^"]*"|[^ ])+/g) ?? []) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(`  ${word}`);
    else if (widthOf(`${last} ${word} \\`) <= width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(`    ${word}`);
  }
  return lines.join(' \\\n');
}

/** Breaks the lines that are too long. They hang below their indent, or beside a short label. */
export function wrapText(text: string): string {
  const width = columns();
  if (width === null) return text;
  const within = (line: string): string => {
    if (widthOf(line) <= width || line.endsWith(' \\')) return line;
    const [, before, command] = endsInCommand.exec(line) ?? [];
    if (before !== undefined && command !== undefined)
      return (
        (before.trim() === '' ? '' : `${within(before.trimEnd())}\n`) + wrapCommand(command, width)
      );
    const [label = ''] = /^ *\S.*? {2,}/.exec(line) ?? [];
    const [indent = ''] = /^ */.exec(line) ?? [];
    const head = label !== '' && widthOf(label) <= labelColumnsMax ? label : indent;
    return labelled(head, widthOf(head), line.slice(head.length)).trimEnd();
  };
  return text.split('\n').map(within).join('\n');
}

/** A result as it is printed: `wrapText` on a terminal, and unchanged for a script. */
export const wrapForTerminal = (text: string): string => (current.screen ? wrapText(text) : text);

/** Names and values, one pair a line. */
export function fieldsText(fields: readonly (readonly [string, string])[], width: number): string {
  return fields.map(([name, text]) => labelled(`${name.padEnd(width)} `, width + 1, text)).join('');
}
