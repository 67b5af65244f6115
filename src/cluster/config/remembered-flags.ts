/**
 * The ports, tags and gateway domain that a command line gave, kept in the data folder, so that a
 * start without those flags moves neither the node nor its copies. Any other source goes first.
 */

import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { writeDurablySync } from '#base/system/durable-file.ts';
import { readStored } from '#base/system/stored-file.ts';
import { isTag, ruleSchema } from '#base/wire/files/pin-rule.ts';
import { listOf } from './as-typed.ts';
import type { Config } from './schema.ts';

const flags = ['httpPort', 'meshPort', 'mcpPort', 'gatewayPort', 's3Port'] as const;
type Ports = Partial<Record<(typeof flags)[number], number>>;

const portsFileIn = (data: string): string => join(data, 'ports');
const domainFileIn = (data: string): string => join(data, 'gateway-domain');
const hostFileIn = (data: string): string => join(data, 'gateway-host');
const tagsFileIn = (data: string): string => join(data, 'tags');

/** Port 0 asks for any free port, and `none` for no port, so neither is kept. */
function portsOf(given: Readonly<Record<string, unknown>>): Ports {
  const numbers = flags.map((flag) => [flag, Number(given[flag])] as const);
  const isPort = (port: number): boolean => Number.isInteger(port) && port > 0 && port < 65_536;
  return Object.fromEntries(numbers.filter(([, port]) => isPort(port)));
}

/** The file has one `NAME PORT` a line. Other lines are ignored. */
export function rememberedPorts(data: string): Ports {
  const lines = readStored(portsFileIn(data))?.split('\n') ?? [];
  return portsOf(Object.fromEntries(lines.map((line) => line.trim().split(' '))));
}

function rememberPorts(data: string, options: Readonly<Record<string, unknown>>): void {
  const before = rememberedPorts(data);
  const now = portsOf(
    Object.fromEntries(flags.map((flag) => [flag, options[flag] ?? before[flag]])),
  );
  // A start on a full disk must not fail for a write that changes nothing.
  if (flags.every((flag) => now[flag] === before[flag])) return;
  const lines = Object.entries(now).map(([flag, port]) => `${flag} ${port}\n`);
  writeDurablySync(portsFileIn(data), lines.join(''));
}

/** The file has `KEY=VALUE` terms with commas between them. */
export function rememberedTags(data: string): string[] {
  const terms = listOf(readStored(tagsFileIn(data)) ?? '');
  if (terms.every(isTag) && ruleSchema.safeParse(terms).success) return terms;
  throw new AgentError('damaged', `${tagsFileIn(data)} holds no tags`);
}

/** Empty if there is none. */
export const rememberedDomain = (data: string): string =>
  readStored(domainFileIn(data))?.trim() ?? '';

/** Empty if there is none. */
export const rememberedGatewayHost = (data: string): string =>
  readStored(hostFileIn(data))?.trim() ?? '';

function rememberText(path: string, text: string): void {
  if (text !== (readStored(path)?.trim() ?? '')) writeDurablySync(path, `${text}\n`);
}

/**
 * The gateway's host has no flag. It is kept with the port, from any source, since that port would
 * otherwise open on every address.
 */
export function rememberFlags(
  { data, gateway, origins }: Config,
  options: Readonly<Record<string, unknown>>,
): void {
  const { tag, gatewayDomain } = options;
  if (origins['gateway.port'] === 'flag' && origins['gateway.host'] !== undefined)
    rememberText(hostFileIn(data), gateway.port ? gateway.host : '');
  rememberPorts(data, options);
  if (tag !== undefined) rememberText(tagsFileIn(data), listOf(String(tag)).join());
  if (gatewayDomain !== undefined) rememberText(domainFileIn(data), String(gatewayDomain));
}
