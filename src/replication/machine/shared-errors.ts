/**
 * Lets the listed copies share their error texts. Thousands of copies usually fail for one reason,
 * and a text of its own for each would take more memory than all its other fields.
 */
import type { CopyStatus } from '#base/wire/cluster/node-message.ts';

const textsMax = 256;

/** The returned function gives an equal status, whose error does not name the copy's CID. */
export function createSharedErrors(): (status: CopyStatus) => CopyStatus {
  const texts = new Map<string, string>();
  return (status) => {
    if (status.lastError === null) return status;
    const text = status.lastError.replaceAll(status.cid, 'it');
    if (texts.size >= textsMax && !texts.has(text)) texts.clear();
    const lastError = texts.get(text) ?? text;
    texts.set(lastError, lastError);
    return { ...status, lastError };
  };
}
