/**
 * Accepts a JSON body only if it can be returned unchanged. Numbers are doubles, so 1.0 comes back
 * as 1. An integer that no double equals, a number out of range and invalid Unicode are refused,
 * with the field's name.
 */

import type { FastifyInstance } from 'fastify';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { savedText } from '#base/system/saved-text.ts';
import { nestingMax } from '#base/wire/cluster/command.ts';

/**
 * What may come back changed: integers of 16 digits, exponents of three, escaped halves of
 * surrogate pairs, and what a decoder puts in the place of bytes that are no UTF-8.
 */
const fragile = /[^.\d]\d{16}|\d[eE][+-]?\d{3}|\\u[dD][89a-fA-F]|\ufffd/;
/** A cheaper pre-filter that also matches long fractions; most texts have no match. */
const fragileAtFirst = /\d{16}|\d[eE][+-]?\d{3}|\\u[dD][89a-fA-F]|\ufffd/;

/** Whether this JSON needs the exact check of `lossOf`. */
const isFragile = (text: string): boolean => fragileAtFirst.test(text) && fragile.test(text);

/** Digits and exponent without zeros on either side: the same for the same number. */
function decimalOf(text: string): { readonly digits: string; readonly exponent: number } {
  const [, whole = '', part = '', power = '0'] =
    /^-?(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(text) ?? [];
  const all = `${whole}${part}`.replace(/^0+/, '');
  const digits = all.replace(/0+$/, '');
  return { digits, exponent: Number(power) - part.length + all.length - digits.length };
}

function isChanged(source: string, value: number): boolean {
  const sent = decimalOf(source);
  if (!Number.isFinite(value) || (value === 0 && sent.digits !== '')) return true;
  const kept = decimalOf(String(value));
  // A fraction becomes the nearest double, as everywhere.
  return sent.exponent >= 0 && (sent.digits !== kept.digits || sent.exponent !== kept.exponent);
}

/** The names that lead to `wanted`, or null. */
function pathTo(from: unknown, wanted: unknown): string[] | null {
  if (from === wanted) return [];
  if (typeof from !== 'object' || from === null) return null;
  for (const [name, value] of Object.entries(from)) {
    const below = pathTo(value, wanted);
    if (below !== null) return [name, ...below];
  }
  return null;
}

/** The context that JSON.parse passes to a reviver for a primitive value. */
interface Source {
  readonly source?: string;
}

interface Loss {
  readonly holder: unknown;
  readonly name: string;
  readonly got: string;
  readonly takes: string;
}

const numbers = 'a number that a double holds exactly; send longer ones as text';
const unicode = 'Unicode text without halves of surrogate pairs';

/** Describes the first value that would come back changed, or returns null. */
export function lossOf(text: string): string | null {
  if (!isFragile(text)) return null;
  let loss: Loss | null = null;
  const whole: unknown = JSON.parse(text, function (this: unknown, name, value, context?: Source) {
    const source = context?.source ?? JSON.stringify(name);
    const bad =
      typeof value === 'number'
        ? isChanged(source, value)
        : !name.isWellFormed() || (typeof value === 'string' && !value.isWellFormed());
    if (bad)
      loss ??= {
        holder: this,
        name,
        got: source,
        takes: typeof value === 'number' ? numbers : unicode,
      };
    return value as unknown;
  });
  if (loss === null) return null;
  const { holder, name, got, takes }: Loss = loss;
  const field = ['body', ...(pathTo(whole, holder) ?? []), name].filter((part) => part !== '');
  return `${field.join('.')}: got ${got.slice(0, 80)}. It takes ${takes}`;
}

/**
 * Whether JSON nests deeper than a command may. It does not recurse, since such a value would
 * overflow the stack.
 */
export function isTooDeep(text: string): boolean {
  // So few characters can't open and close that many levels.
  if (text.length <= 2 * nestingMax) return false;
  let depth = 0;
  let quoted = false;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === 0x22) quoted = !quoted;
    else if (code === 0x5c) i++;
    else if (quoted) continue;
    else if (code === 0x5b || code === 0x7b) depth++;
    else if (code === 0x5d || code === 0x7d) depth--;
    if (depth > nestingMax) return true;
  }
  return false;
}

/** Why the parser refused a text. It reports keys that could alter a prototype as invalid JSON. */
function refusalText(text: string): string {
  try {
    JSON.parse(text);
  } catch (thrown) {
    return `body: it is not valid JSON: ${errorText(thrown)}`;
  }
  return 'body: the key __proto__ is not taken, nor the key prototype inside constructor';
}

/** Installs these checks around fastify's JSON parser. */
export function takeJson(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.addContentTypeParser<Buffer>(
    'application/json',
    { parseAs: 'buffer' },
    (request, body, done) => {
      // Many clients send the content type without a body; the route decides whether it needs one.
      if (body.length === 0) {
        done(null, undefined);
        return;
      }
      let text: string;
      try {
        text = savedText(body, 'the body');
      } catch (thrown) {
        done(asAgentError(thrown));
        return;
      }
      if (isTooDeep(text)) {
        const told = `body: it nests deeper than ${nestingMax} levels, which is the most it takes`;
        done(new AgentError('bad-request', told));
        return;
      }
      parse(request, text, (error, value) => {
        const why = error === null ? lossOf(text) : refusalText(text);
        done(why === null ? null : new AgentError('bad-request', why), value);
      });
    },
  );
}
