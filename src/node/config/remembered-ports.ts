/**
 * The ports that a command line gave, kept in the data folder, so that a start without those flags
 * does not move the node. Any other source of a port takes precedence.
 */
import { join } from 'node:path';
import { writeDurablySync } from '../../system/durable-file.ts';
import { readStored } from '../../system/stored-file.ts';

const flags = ['httpPort', 'meshPort', 'mcpPort'] as const;
type Ports = Partial<Record<(typeof flags)[number], number>>;

const fileIn = (data: string): string => join(data, 'ports');

/** Port 0 asks for any free port, so it is not one to keep. */
function portsOf(given: Readonly<Record<string, unknown>>): Ports {
  const numbers = flags.map((flag) => [flag, Number(given[flag])] as const);
  const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;
  return Object.fromEntries(numbers.filter(([, port]) => isPort(port)));
}

/** The file has one `NAME PORT` a line. Other lines are ignored. */
export function rememberedPorts(data: string): Ports {
  const lines = readStored(fileIn(data))?.split('\n') ?? [];
  return portsOf(Object.fromEntries(lines.map((line) => line.trim().split(' '))));
}

export function rememberPorts(data: string, options: Readonly<Record<string, unknown>>): void {
  const before = rememberedPorts(data);
  const now = portsOf(
    Object.fromEntries(flags.map((flag) => [flag, options[flag] ?? before[flag]])),
  );
  // A start on a full disk must not fail for a write that changes nothing.
  if (flags.every((flag) => now[flag] === before[flag])) return;
  const lines = Object.entries(now).map(([flag, port]) => `${flag} ${port}\n`);
  writeDurablySync(fileIn(data), lines.join(''));
}
