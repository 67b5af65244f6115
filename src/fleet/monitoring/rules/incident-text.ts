/** The phrases that the texts of several incidents share. */
import { plural } from '#base/words.ts';
import { mayLead, type Situation } from './situation.ts';

export type Sentences = readonly (string | false | null)[];

export const namesOf = (members: readonly { readonly name: string }[]): string[] =>
  members.map(({ name }) => name);
export const run = (command: string): string => `\`bellwether ${command}\``;
export const pinsHave = (count: number): string => plural(count, 'pin has', 'pins have');
export const textOf = (sentences: Sentences): string => sentences.filter(Boolean).join(' ');
/** Names a member that takes the operator's commands, unless this one does. */
export function whereToRun({ self, members }: Situation): string {
  const able = members.filter((member) => member.state === 'alive' && mayLead(member));
  if (able.some(({ name }) => name === self)) return '';
  return ` on ${able[0]?.name ?? 'a master or worker'}`;
}

export const recoveryLink = (section: string): string => `"${section}" in docs/recovery.md`;
