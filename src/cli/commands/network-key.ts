/** The `network-key` commands: rotate the private network's key and show each member's progress. */

import type { Command } from 'commander';
import type { NetworkKeys } from '#api/client/index.ts';
import type { Act, Context } from '../command.ts';
import { printing } from '../command.ts';
import { programText } from '../program-name.ts';
import { tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { userAtHost } from './operation.ts';

type Step = 'addNetworkKey' | 'switchNetworkKey' | 'retireNetworkKeys';

function stateText({ keys, members, next }: NetworkKeys): string {
  const keyRows = keys.map(({ fingerprint, state, since, by }) => [
    fingerprint,
    state,
    since ?? '',
    by ?? '',
  ]);
  const memberRows = members.map(({ name, state, follows, accepts, sends, detail }) => [
    name,
    state,
    follows ? 'yes' : 'no',
    (accepts ?? []).join(' '),
    sends ?? '',
    detail ?? '',
  ]);
  const target = next ?? keys.find(({ state }) => state === 'sending')?.fingerprint ?? '';
  return `${tableOf(['KEY', 'STATE', 'SINCE', 'BY'], keyRows)}\n${tableOf(
    ['MEMBER', 'STATE', `FOLLOWS ${target}`, 'ACCEPTS', 'SENDS', 'WHY NOT'],
    memberRows,
  )}`;
}

function rotationText(): string {
  return wrapText(
    '\nOnce members send the new key, managed private kubos restart with it in turn. ' +
      'So do managed ipfs-cluster peers, with a new secret. ' +
      'Until then, whoever has the old key can read from them. ' +
      `\`${programText()} daemon ls --all\` shows the pending restarts. ` +
      'A kubo on the public network serves anybody who knows a CID.\n',
  );
}

/** Performs one step of the rotation and prints the resulting state. */
async function step({ client, options, print }: Context, which: Step): Promise<void> {
  const force = options.force === true ? { force: true } : {};
  const body = { owner: userAtHost(), ...force };
  const state = await client[which]({ body });
  print(state, () => stateText(state) + (which === 'addNetworkKey' ? rotationText() : ''));
}

export function addNetworkKeyCommands(program: Command, act: Act): void {
  const group = program
    .command('network-key')
    .description("rotate the private network's key without downtime");
  group
    .command('ls')
    .description('list the keys, and which ones each member uses')
    .action(act(printing(({ client }) => client.listNetworkKeys(), stateText)));
  group
    .command('rotate')
    .description("replace the key and ipfs-cluster's secret, once every running member accepts it")
    .action(act((context) => step(context, 'addNetworkKey')));
  group
    .command('switch')
    .description('use the new key now; the leader does this automatically unless paused')
    .option('--force', 'switch even if some running members do not accept it yet')
    .action(act((context) => step(context, 'switchNetworkKey')));
  group
    .command('retire')
    .description('drop the older keys; nodes that have only those are refused')
    .option('--force', 'retire even if some members lack the new key; they must join again')
    .action(act((context) => step(context, 'retireNetworkKeys')));
}
