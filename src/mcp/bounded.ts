/** Keeps a tool's answer small enough for a model's context. */

export const answerCharactersMax = 100_000;

const textCharactersMax = 2000;

/**
 * Returns the answer if it fits. Otherwise it shortens long texts and lists until it does, and sets
 * `truncated`.
 */
export function bounded(answer: object): Record<string, unknown> {
  let json = JSON.stringify(answer);
  for (let itemsMax = 512; json.length > answerCharactersMax; itemsMax >>= 1) {
    const shorten = (_key: string, value: unknown): unknown => {
      if (typeof value === 'string') return value.slice(0, textCharactersMax).toWellFormed();
      return Array.isArray(value) ? value.slice(0, itemsMax) : value;
    };
    json = JSON.stringify({ ...(itemsMax > 0 && answer), truncated: true }, shorten);
  }
  return JSON.parse(json) as Record<string, unknown>;
}
