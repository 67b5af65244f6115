/** Turns a JSON line of the agent's log into a line for a person at a terminal. */
import { styleText } from 'node:util';

const levels = new Map<unknown, readonly [string, 'dim' | 'green' | 'yellow' | 'red']>([
  [10, ['trace', 'dim']],
  [20, ['debug', 'dim']],
  [30, ['info', 'green']],
  [40, ['warn', 'yellow']],
  [50, ['error', 'red']],
  [60, ['fatal', 'red']],
]);

/** Peers choose some of the text, and must not control the terminal. */
const printable = (text: string): string => text.replace(/\p{Cc}|\p{Cf}/gu, '?');

export function readableLine(json: string, hasColour: boolean): string {
  const { level, time, node: _, msg, err, ...fields } = JSON.parse(json);
  const [name, colour] = levels.get(level) ?? ['log', 'dim'];
  const label = name.padEnd(5);
  const pairs = Object.entries(fields).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const head = [
    new Date(time).toTimeString().slice(0, 8),
    hasColour ? styleText(colour, label, { validateStream: false }) : label,
    printable([msg, ...pairs].join(' ')),
  ];
  const stack = typeof err?.stack === 'string' ? err.stack.split('\n').map(printable) : [];
  return `${[head.join(' '), ...stack].join('\n')}\n`;
}
