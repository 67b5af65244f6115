/** Secret links to files and folders. */
import { z } from 'zod';
import { flag, text, time } from './parts.ts';

export const Share = z.object({
  id: text,
  path: text.describe('What was asked to be shared'),
  cid: text,
  type: z.enum(['file', 'directory']),
  createdAt: time,
  createdBy: text.describe('The id of a token'),
  expiresAt: time,
  suspended: flag.optional().describe('Set while a restore has suspended it'),
});
export const ShareCreated = Share.extend({
  url: text.nullable().describe("The link at this node's public gateway, if it has one"),
  urlPath: text.describe('The path of the link, which every public gateway of the cluster serves'),
  warnings: z.array(text).optional().describe('What is hidden, or was not checked for secrets'),
});
export const ShareList = z.object({ shares: z.array(Share) });
