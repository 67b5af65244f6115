/**
 * `$bw/name-pin/NAME` has the CID that the last `pin add @NAME` with copies has made a user's pin.
 * A busy name has left that state by the time of `pin rm @NAME`, which finds it here. The row is
 * written with the pin, and counts only while both still have the same version.
 */
import { z } from 'zod';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';

export const namePinRows = defineRow(`${reservedPrefix}name-pin/`, z.object({ cid: z.string() }));
