/** The answers about daemons, as the HTTP API sends them and as other members relay them. */
import { z } from 'zod';
import { daemonTypes } from './api.ts';
import { daemonStates } from './supervise/api.ts';

const text = z.string();
const texts = z.array(text);
const int = z.int();
const flag = z.boolean();
const time = z.string().meta({ format: 'date-time' });

export const daemonViewSchema = z.object({
  type: z.enum(daemonTypes),
  title: text,
  mode: z.enum(['managed', 'external', 'off']),
  desired: z.enum(['started', 'stopped']),
  state: z.enum(daemonStates),
  autoHeal: flag,
  pid: int.nullable(),
  adopted: flag,
  ports: z.record(text, int),
  url: text.nullable(),
  folder: text.nullable(),
  binary: text.nullable(),
  restarts: int,
  failures: int,
  cooldownMsRemaining: z.number(),
  held: text.nullable(),
  steady: flag,
  lastFailure: z.object({ cause: text, detail: text, at: time }).nullable(),
  lastHealAt: time.nullable(),
  alertSince: time.nullable(),
  finding: z
    .object({
      ready: flag,
      version: text.nullable(),
      detail: text,
      progress: text.nullable(),
      facts: z.record(text, z.union([text, z.number(), flag]).nullable()),
      problems: z.array(z.object({ code: text, text })),
    })
    .nullable(),
  findingAt: time.nullable(),
  lastCheckAt: time.nullable(),
  checkError: text.nullable(),
  unenforced: texts,
  notes: texts,
});
export const daemonListSchema = z.object({ daemons: z.array(daemonViewSchema) });
export const daemonLogsSchema = z.object({ lines: texts, cursor: text });
