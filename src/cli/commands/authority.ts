/** The `authority` commands: list, rotate and retire the CA's keys. */

import type { Command } from 'commander';
import type { Authorities } from '#api/client/index.ts';
import type { Act } from '../command.ts';
import { printing } from '../command.ts';
import { tableOf } from '../table.ts';

function page({ authorities, members, statementsIgnored }: Authorities): string {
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
      : `\n${statementsIgnored} statements in the log lack a valid signature and are ignored\n`;
  return (
    `${tableOf(['AUTHORITY', 'STATE'], keys)}\n` +
    `${tableOf(['MEMBER', 'ROLE', 'CERTIFIED BY', 'FOLLOWED'], rows)}${ignored}`
  );
}

export function addAuthorityCommands(program: Command, act: Act): void {
  const authority = program
    .command('authority')
    .description('manage the keys of the certificate authority (CA)');
  authority
    .command('ls')
    .description('list the CA keys, and which one certified each member')
    .action(act(printing(({ client }) => client.getAuthority(), page)));
  authority
    .command('rotate')
    .description('create a new signing key; older keys can no longer admit machines')
    .action(
      act(async ({ client, print }) => {
        const done = await client.rotateAuthority();
        const { fingerprint, was, heldBy, waiting, tokensEnded } = done;
        const later = waiting.length === 0 ? '' : `; not linked: ${waiting.join(', ')}`;
        const tokens = tokensEnded === 0 ? '' : `${tokensEnded} open join tokens ended with it\n`;
        print(
          done,
          () =>
            `${fingerprint} follows ${was} and is held by ${heldBy.join(', ')}${later}\n${tokens}` +
            'who has followed: authority ls; when all have: authority retire\n',
        );
      }),
    );
  authority
    .command('retire')
    .description('stop accepting older keys and the certificates that they signed')
    .option('--force', 'retire even if some members have no certificate from the new key')
    .action(
      act(async ({ client, options, print }) => {
        const body = { force: options.force === true };
        const done = await client.retireAuthority({ body });
        const { fingerprint, retired, behind } = done;
        const late = behind.length === 0 ? '' : `to ask for a certificate: ${behind.join(', ')}\n`;
        print(
          done,
          () => `${retired.join(', ')} is retired; ${fingerprint} is the CA key\n${late}`,
        );
      }),
    );
}
