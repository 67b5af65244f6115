/**
 * The entry point of the process that parses users' files, where a bad one cannot harm the agent.
 */
import { serveParent } from '#base/system/child-server.ts';
import { detectMediaType } from '#base/system/media-type.ts';
import { extract } from './extract-text.ts';
import { formatOf } from './readable-types.ts';

const functions = {
  identify: async (name: string, head: Uint8Array) => {
    const mediaType = await detectMediaType(name, head);
    return { mediaType, hasText: formatOf(mediaType) !== null };
  },
  extract,
};
export type ExtractFunctions = typeof functions;

serveParent(functions);
