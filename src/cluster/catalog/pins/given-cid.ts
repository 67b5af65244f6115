/**
 * Pins are stored under the CIDv1 in base32. A pin that was made under another spelling, such as
 * `Qm…`, keeps that spelling in a reserved label, so it is written and removed with the pin.
 */
import { dateLabel } from './pin-date.ts';
import type { PinPut } from './pin-request.ts';

export const givenLabel = '$cid';
const labelCharactersMax = 255;

/** Adds the spelling. Labels that the command keeps stay untouched on an existing pin. */
export function withGiven(command: PinPut, given: string | undefined): PinPut {
  if (given === undefined || given === command.cid || given.length > labelCharactersMax)
    return command;
  return { ...command, labels: { ...command.labels, [givenLabel]: given } };
}

interface Labelled {
  readonly cid: string;
  readonly labels: Readonly<Record<string, string>>;
}

/** The pin as users see it: with `given` in place of the reserved labels. */
export function showGiven<Pin extends Labelled>(pin: Pin): Pin & { readonly given: string } {
  const { [givenLabel]: given = pin.cid, [dateLabel]: _date, ...labels } = pin.labels;
  return { ...pin, labels, given };
}
