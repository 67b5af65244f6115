/** `daemon renew lotus` orders a renewal and follows it. The agent goes on if the command ends. */
import { resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import type { Daemon } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { chainArchives } from '#base/wire/fleet/chain-archives.ts';
import { renewalText } from '#base/wording/chain-text.ts';
import { explainFailure } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { inDaemonRound } from '../daemon-round.ts';
import { ExitError } from '../exit-code.ts';
import { isConfirmed } from '../prompt.ts';
import { clean } from '../table.ts';

const pollMs = 500;
const sayEveryMs = 10_000;
/** An agent that restarts needs a moment to take the renewal up again. */
const unknownMsMax = 120_000;

type Say = (text: string) => void;
type Node = string | undefined;

/** `keep`: another member follows, and takes this one's snapshot. */
async function order(context: Context, node: Node, keep: boolean): Promise<Daemon> {
  const { client, io, options } = context;
  const from = options.from as string | undefined;
  const body = {
    from: from === undefined || from.includes('://') ? from : resolve(from),
    ...(options.fromMember === true && { fromMember: true }),
    ...(keep && { keep }),
    force: options.force === true,
    discardOld: options.discardOld === true,
    confirm: options.yes === true,
  };
  try {
    return await client.renewDaemon({ type: 'lotus', node, body });
  } catch (thrown) {
    const error = explainFailure(thrown);
    if (!(error instanceof AgentError && error.code === 'needs-confirmation')) throw thrown;
    const problem = `${error.message}${options.all ? ', on every member' : ''}`;
    // The agent downloads from an archive only once the order names it.
    const archive = chainArchives.find(({ url }) => !from && error.message.includes(url))?.url;
    const confirmation = archive === undefined ? '--yes' : `--from ${archive} --yes`;
    if (!(await isConfirmed(io, problem)))
      throw new ExitError('conflict', `${problem}; nothing was done. ${confirmation} confirms`);
    // One answer covers the whole round.
    Object.assign(options, { yes: true, from: archive ?? from });
    return order(context, node, keep);
  }
}

async function renew(context: Context, node: Node, say: Say, keep = false): Promise<Daemon> {
  let view: Daemon | null = await order(context, node, keep);
  const startedAt = view.renewal?.startedAt;
  let knownMs = performance.now();
  let said = { step: '', text: '', atMs: 0 };
  let silence: unknown = null;
  for (;;) {
    const renewal = view?.renewal;
    if (view !== null && renewal && renewal.startedAt === startedAt) {
      const { step } = renewal;
      const text = renewalText(renewal);
      if (step === 'failed') throw new ExitError('failure', clean(`Lotus was ${text}`));
      knownMs = performance.now();
      if (step !== said.step || (text !== said.text && knownMs - said.atMs >= sayEveryMs)) {
        said = { step, text, atMs: knownMs };
        say(text);
      }
      if (step === 'done') return view;
    } else if (performance.now() - knownMs > unknownMsMax) {
      const why = view === null ? errorText(silence) : 'the agent has restarted';
      const text = `${why}. The renewal may go on, or have ended; see 'daemon status lotus'`;
      throw new ExitError('outcome unknown', clean(text));
    }
    await wait(pollMs);
    view = await context.client.getDaemon({ type: 'lotus', node }).catch((thrown: unknown) => {
      if (!passes(thrown)) throw thrown;
      silence = explainFailure(thrown);
      return null;
    });
  }
}

async function run(context: Context): Promise<void> {
  const { args, options, io, print } = context;
  if (args[0]?.toLowerCase() !== 'lotus')
    throw new ExitError('usage', clean(`renew: got '${args[0]}'. It takes only lotus`));
  if (options.from === '') throw new ExitError('usage', '--from: it takes a URL or a file');
  if (options.all === true)
    return inDaemonRound(context, {
      type: 'lotus',
      done: 'renewed',
      // The others can then take this machine's file.
      beginsHere: typeof options.from === 'string' && !options.from.includes('://'),
      whyNot: ({ finding }) => (finding?.facts.node_type === 'forest' ? 'it is Forest' : null),
      work: (node, say, isLast) => renew(context, node, say, !isLast),
    });
  const view = await renew(context, options.node as Node, (text) => io.err(`${clean(text)}\n`));
  print(view, () => `${clean(view.finding?.detail ?? 'Lotus was renewed')}\n`);
}

export function addRenewCommand(daemon: Command, act: Act): void {
  daemon
    .command('renew')
    .description("replace Lotus's chain store with a snapshot")
    .argument('<daemon>', 'lotus')
    .option('--from <source>', 'a URL, or a file on that machine')
    .addOption(new Option('--from-member', 'have a member export its chain').conflicts('from'))
    .addOption(new Option('--all', 'on every member in turn, until one fails').conflicts('node'))
    .option('--discard-old', 'delete the old store first, if space is short')
    .option('--force', 'renew even the last synced node, or from a doubtful snapshot')
    .option('--yes', 'confirm deleting older chain history')
    .action(act(run));
}
