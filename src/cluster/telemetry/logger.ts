/**
 * The agent's log: events and failures as JSON lines, or as sentences on a terminal. Writes are
 * asynchronous and never awaited, so a stalled reader or a full disk costs lines, not heartbeats.
 */
import { write, writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import { styleText } from 'node:util';
import pino, { type Logger } from 'pino';
import { eventText } from '#base/wording/event-text.ts';
import type { Config } from '../config/config.ts';
import type { EventLog } from './event-log.ts';
import { isJournal, journalLine } from './journal.ts';

const bytesWaitingMax = 1024 * 1024;
const stderr = 2;
const againMs = 100;

/** The events that an operator wants to see by default. All others are logged at `debug`. */
const levels: Readonly<Record<string, 'error' | 'warn' | 'info'>> = {
  corruption: 'error',
  'identity-clash': 'warn',
  'member-failed': 'warn',
  'daemon-failed': 'warn',
  'daemon-alert': 'warn',
  resigned: 'warn',
  'tls-certificate-refused': 'warn',
  'tls-certificate-reloaded': 'info',
  'api-token-created': 'info',
  'api-token-revoked': 'info',
  'member-joined': 'info',
  'member-alive': 'info',
  'daemon-ready': 'info',
  'peer-refused': 'info',
  'token-refused': 'info',
  'certificate-issued': 'info',
  'certificate-revoked': 'info',
  'state-changed': 'info',
  'acting-changed': 'info',
  takeover: 'info',
  started: 'info',
  stopping: 'info',
  'leader-degraded': 'info',
  standing: 'info',
  'member-removed': 'info',
  'content-not-announced': 'info',
};

/** One listener for all agents of a process. */
const atEnd: (() => void)[] = [];
function onEnd(act: () => void): void {
  if (atEnd.length === 0)
    process.once('exit', () => {
      for (const each of atEnd) each();
    });
  atEnd.push(act);
}

/**
 * An output that drops what it can't write. Pino's own destination throws in that case, which ends
 * the process, and at exit it retries for ever.
 */
function createOutput(fd: number): { write(line: string): void } {
  let waiting = '';
  let writing = Buffer.alloc(0);
  const next = (): void => {
    if (writing.length === 0) {
      writing = Buffer.from(waiting);
      waiting = '';
    }
    if (writing.length === 0) return;
    write(fd, writing, (error, written) => {
      // The pipe is full for now.
      if (error?.code === 'EAGAIN') {
        setTimeout(next, againMs).unref();
        return;
      }
      writing = writing.subarray(error === null ? written : writing.length);
      next();
    });
  };
  // The last lines before a sudden exit explain it, so try once to write them.
  onEnd(() => {
    try {
      writeSync(fd, waiting);
    } catch {
      // Lost as well.
    }
  });
  return {
    write: (line) => {
      if (waiting.length + line.length > bytesWaitingMax) return;
      waiting += line;
      if (writing.length === 0) next();
    },
  };
}

const levelStyles = new Map<unknown, readonly [string, 'dim' | 'green' | 'yellow' | 'red']>([
  [10, ['trace', 'dim']],
  [20, ['debug', 'dim']],
  [30, ['info', 'green']],
  [40, ['warn', 'yellow']],
  [50, ['error', 'red']],
  [60, ['fatal', 'red']],
]);

/** Peers choose some of the text, and must not control the terminal. */
const printable = (text: string): string => text.replace(/\p{Cc}|\p{Cf}/gu, '?');

/** Turns a JSON line of the agent's log into a line for a person at a terminal. */
function readableLine(json: string, hasColour: boolean): string {
  const { level, time, node: _, msg, err, ...fields } = JSON.parse(json);
  const [name, colour] = levelStyles.get(level) ?? ['log', 'dim'];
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

export function createAgentLog(config: Config, events: EventLog): Logger {
  const output = createOutput(stderr);
  const isReadable = isatty(stderr);
  const hasColour = !process.env.NO_COLOR && process.env.TERM !== 'dumb';
  const hasPriority = isJournal(stderr, process.env);
  function writeLine(json: string): void {
    if (isReadable) output.write(readableLine(json, hasColour));
    else output.write(hasPriority ? journalLine(json) : json);
  }
  const logger = pino(
    { level: config.logLevel, base: { node: config.nodeId } },
    { write: writeLine },
  );
  events.onEvent((event) => {
    const level = levels[event.type] ?? 'debug';
    if (!isReadable) logger[level](event.data, event.type);
    else if (logger.isLevelEnabled(level)) {
      const { title, cause } = eventText(event, { node: config.nodeId });
      logger[level](cause === '' ? title : `${title} (${cause})`);
    }
  });
  return logger;
}
