/** The `adopt` command, which moves the pins of an ipfs-cluster here. */
import { type Command, Option } from 'commander';
import { mayPass } from '#api/client/failure-rules.ts';
import { type Client, ClientError } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import type { Act } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';

/**
 * Says why the cluster has stopped taking the changes, and how to go on. A write to a full disk
 * only times out, but the agent's incidents name the cause.
 */
async function withCause(client: Client, thrown: unknown): Promise<unknown> {
  if (!(thrown instanceof ClientError) || thrown.reason !== 'refused') return thrown;
  if (!mayPass(thrown) && thrown.code !== 'disk-full') return thrown;
  const incidents = (await client.getStatus().catch(() => null))?.incidents ?? [];
  const lines = [
    `the adoption was interrupted: ${thrown.message}`,
    ...incidents.filter(({ severity }) => severity !== 'info').map(({ text }) => text),
    'Nothing is lost. Repeat the command to continue.',
  ];
  return new AgentError(thrown.code, lines.join('\n'), { cause: thrown });
}

export function addAdoptCommand(program: Command, act: Act): void {
  program
    .command('adopt')
    .description('take over the pins of another system')
    .command('ipfs-cluster')
    .description('take over its pins and leave the copies where they are; repeat it to catch up')
    .argument('[url]', "a peer's REST API, such as http://127.0.0.1:9094")
    .option('--dry-run', 'only print what would be done')
    .option('--auth-file <file>', "file with USER:PASSWORD or a bearer token for the peer's API")
    .option('--confirm-unseen', "go on although peers that hold copies can't be seen")
    .option('--confirm-many', 'remove the pins that ipfs-cluster no longer lists')
    .option('--yes', 'with --confirm-many: do not ask about pins that nobody saw unpinned')
    .addOption(
      new Option('--keep-removed', 'keep the pins that ipfs-cluster no longer lists').conflicts(
        'confirmMany',
      ),
    )
    .addOption(
      new Option('--finish', 'make the kubo pins of the stopped peers ours').conflicts([
        'authFile',
        'confirmMany',
        'confirmUnseen',
        'keepRemoved',
        'yes',
      ]),
    )
    .option(
      '--wait <duration>',
      'with --finish: how long a node may make no progress (default: 2m)',
      durationMs,
    )
    .action(
      act(async (context) => {
        const [url] = context.args;
        if ((url === undefined) !== (context.options.finish === true))
          throw new ExitError('usage', "give one of: a peer's URL, or --finish");
        try {
          if (url === undefined) await (await import('../adopt/finish.ts')).finishAdoption(context);
          else await (await import('../adopt/adopt.ts')).adoptCluster(context, url);
        } catch (thrown) {
          throw await withCause(context.client, thrown);
        }
      }),
    );
}
