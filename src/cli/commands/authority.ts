/** Commands about the authority's key: which ones count, another one, the end of former ones. */
import type { Command } from 'commander';
import type { AuthorityReport, AuthorityRetired, AuthorityRotated } from '../../node/trust/api.ts';
import type { Act } from '../command.ts';
import { tableOf } from '../table.ts';

function page({ authorities, members, statementsIgnored }: AuthorityReport): string {
  const keys = authorities.map(({ fingerprint, state }) => [fingerprint, state]);
  const rows = members.map(({ name, role, authority, followed }) => [
    name,
    role,
    authority ?? 'not seen',
    followed ? 'yes' : 'no',
  ]);
  const ignored =
    statementsIgnored === 0
      ? ''
      : `\n${statementsIgnored} statements in the log are not signed by it and count for nothing\n`;
  return (
    `${tableOf(['AUTHORITY', 'STATE'], keys)}\n` +
    `${tableOf(['MEMBER', 'ROLE', 'CERTIFIED BY', 'FOLLOWED'], rows)}${ignored}`
  );
}

export function addAuthorityCommands(program: Command, act: Act): void {
  const authority = program.command('authority').description('the key that certifies members');
  authority
    .command('ls')
    .description('which keys count, and by which one each member is certified')
    .action(
      act(async ({ client, tell }) => {
        const report = await client.call<AuthorityReport>('GET', '/v1/authority');
        tell(report, () => page(report));
      }),
    );
  authority
    .command('rotate')
    .description('makes a new key that signs from here on; former ones let nobody in any more')
    .action(
      act(async ({ client, tell }) => {
        const done = await client.call<AuthorityRotated>('POST', '/v1/authority/rotate');
        const { fingerprint, was, heldBy, waiting, tokensEnded } = done;
        const later = waiting.length === 0 ? '' : `; not linked: ${waiting.join(', ')}`;
        const tokens = tokensEnded === 0 ? '' : `${tokensEnded} open join tokens ended with it\n`;
        tell(
          done,
          () =>
            `${fingerprint} follows ${was} and is held by ${heldBy.join(', ')}${later}\n${tokens}` +
            'who has followed: authority ls; when all have: authority retire\n',
        );
      }),
    );
  authority
    .command('retire')
    .description('former keys count no more: nor do certificates signed by them')
    .option('--force', 'also where members have no certificate of the new one yet')
    .action(
      act(async ({ client, options, tell }) => {
        const json = { force: options.force === true };
        const done = await client.call<AuthorityRetired>('POST', '/v1/authority/retire', { json });
        const { fingerprint, retired, behind } = done;
        const late = behind.length === 0 ? '' : `to ask for a certificate: ${behind.join(', ')}\n`;
        tell(done, () => `${retired.join(', ')} counts no more, ${fingerprint} does\n${late}`);
      }),
    );
}
