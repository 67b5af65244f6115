/** The error for a name that no member has. */
import { AgentError } from '#base/error.ts';
import { didYouMean } from '#base/suggest.ts';

export function unknownMember(name: string, members: readonly { name: string }[]): AgentError {
  const names = members.map((member) => member.name);
  const hint = didYouMean(name, names) || "; 'bellwether members' lists them";
  return new AgentError('not-found', `no member is called ${name}${hint}`);
}
