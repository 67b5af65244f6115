/** The query fields with which a write of new content changes its wait for the copies. */
import { z } from 'zod';
import type { Waiting } from '#files/pins/holder-wait.ts';
import { orDuration, wholeNumber } from './fields.ts';
import { whenGone } from './request-body.ts';
import type { Exchange } from './route.ts';

export const waitFields = {
  wait: z
    .stringbool()
    .optional()
    .describe(
      'By default, new content is answered once it has `min` copies. `false` answers at once; ' +
        '`true` also waits for content that no member has, and after a change of settings',
    ),
  waitMs: orDuration(wholeNumber(1))
    .optional()
    .describe('Waits as `true` does, for this long in place of a minute without progress'),
};

export const lacksCopies = {
  description: 'The copies did not come in time: the pin `cid` stays, and has `verified` of them',
} as const;

export const waitingOf = ({ wait, waitMs }: Waiting, { reply }: Exchange): Waiting => ({
  wait,
  waitMs,
  signal: whenGone(reply),
});
