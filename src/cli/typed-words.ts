/** Puts what the user typed into an agent's error, which knows only fields and CIDs. */
import type { Command } from 'commander';
import { staleAdvice } from '#base/stale-reads.ts';

const refusedField = /^(?:body|query)\.(\w+)(?=:)/;
const refusedArgument = /^path\.\w+: got "(.*?)"\./;
const missingPath = /^\w{46,}(\/.+)(?= does not exist$)/s;

export function inTypedWords(command: Command, detail: string): string {
  const takesStale = command.options.some(({ long }) => long === '--stale');
  return detail
    .replace(staleAdvice, takesStale ? '. To read that copy anyway, use --stale' : '')
    .replace(refusedField, (field, name: string) => {
      const option = command.options.find((each) => each.attributeName() === name);
      return option?.long !== undefined && !option.negate ? option.long : field;
    })
    .replace(refusedArgument, "'$1' is not valid here.")
    .replace(missingPath, (place, path: string) => {
      const [typed = place, other] = command.args.filter((word) => word.endsWith(path));
      return other === undefined ? typed : place;
    });
}
