/** The `why` and `why-not` commands, which explain elections by recounting the stored ballots. */

import type { Command } from 'commander';
import type { Client, ElectionReport, TermReport } from '#api/client/index.ts';
import { voteRefusalText, whyNotSentence, whyNotText } from '#base/wording/election-text.ts';
import type { Act, Context } from '../command.ts';
import { tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';

type NameOf = (peer: string) => string;

async function namesOf(client: Client): Promise<NameOf> {
  const page = await client.getStatus();
  const names = new Map(
    [...(page.departed ?? []), ...page.members].map((row) => [row.peerId, row.name]),
  );
  return (peer) => names.get(peer) ?? peer;
}

function electionText(account: ElectionReport, nameOf: NameOf): string {
  const { ballot, recount, agrees, granted, refused, others } = account;
  const list = (peers: readonly string[]): string => peers.map(nameOf).join(', ') || 'nobody';
  const how = ballot.transfer ? 'by hand-over' : 'by election';
  const outcome = ballot.won ? `won ${how}` : 'did not win';
  const no = refused.map(({ peer, code }) => `${nameOf(peer)} (${voteRefusalText(code)})`);
  const lines = [
    `${nameOf(ballot.candidate)} ${outcome} in term ${ballot.term}`,
    `voters   ${list(ballot.voters)}${ballot.outgoing ? ` and ${list(ballot.outgoing)}` : ''}`,
    `granted  ${list(granted)}`,
    `refused  ${no.join(', ') || 'nobody'}`,
    agrees ? 'A recount of the stored votes agrees.' : `A RECOUNT DISAGREES: it says ${recount}.`,
  ];
  const rows = others.map(({ peer, code }) => [nameOf(peer), whyNotText(code)]);
  const table = rows.length === 0 ? '' : `\n${tableOf(['OTHER VOTER', 'WHY NOT'], rows)}`;
  return `${wrapText(lines.join('\n'))}\n${table}`;
}

function attemptText({ ballot, recount, agrees, refused }: ElectionReport, nameOf: NameOf): string {
  const what = ballot.kind === 'vote' ? 'asked for votes' : 'asked whether it could win';
  const no = refused
    .map(({ peer, code }) => `${nameOf(peer)} (${voteRefusalText(code)})`)
    .join(', ');
  const outcome = ballot.heldBack ? 'held back' : ballot.won ? 'it could' : 'in vain';
  const doubt = agrees ? '' : `, COUNTED AGAIN: ${recount}`;
  const by = no === '' ? '' : `; refused by ${no}`;
  return `${nameOf(ballot.candidate)} ${what}: ${outcome}${by}${doubt}`;
}

function termText({ term, election, attempts, unheard }: TermReport, nameOf: NameOf): string {
  const parts = [
    election === null
      ? `nobody is known to have won term ${term}\n`
      : electionText(election, nameOf).trimEnd(),
  ];
  if (attempts.length > 0)
    parts.push(`\n${attempts.map((one) => attemptText(one, nameOf)).join('\n')}`);
  if (unheard.length > 0) parts.push(`\nnot heard: ${unheard.map(nameOf).join(', ')}`);
  return `${parts.join('\n')}\n`;
}

async function whyNot({ client, args: [name = ''], print }: Context): Promise<void> {
  const answer = await client.explainMember({ name });
  const { members } = await client.getStatus();
  const member = members.find((one) => one.name === name) ?? { name, state: 'alive' };
  const leader = members.find(({ peerId }) => peerId === answer.winner)?.name ?? answer.winner;
  print(answer, () => wrapText(`${whyNotSentence(member, { ...answer, leader })}\n`));
}

export function addWhyCommands(program: Command, act: Act): void {
  const why = program.command('why').description('explain elections from the stored ballots');
  why
    .command('leader')
    .description('show how the current leader was elected')
    .action(
      act(async ({ client, print }) => {
        const account = await client.explainLeader();
        const nameOf = await namesOf(client);
        const { leader, term, election } = account;
        print(account, () =>
          election === null
            ? `${nameOf(leader)} leads in term ${term}; its ballot is not here (yet)\n`
            : electionText(election, nameOf),
        );
      }),
    );
  why
    .command('election')
    .description('show the election of a term')
    .argument('<term>')
    .action(
      act(async ({ client, args: [term = ''], print }) => {
        // The agent names the mistake in a term that is no number.
        const account = await client.explainElection({ term: term as unknown as number });
        const nameOf = await namesOf(client);
        print(account, () => wrapText(termText(account, nameOf)));
      }),
    );
  why
    .command('node', { isDefault: true })
    .description('show why a member leads or does not; `why NAME` is short for this')
    .argument('<name>')
    .action(act(whyNot));
  program
    .command('why-not')
    .description('show why a member is not the leader')
    .argument('<name>')
    .action(act(whyNot));
}
