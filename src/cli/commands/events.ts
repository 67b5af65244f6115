/** The `events` command, which prints and follows the events of one member or of all. */

import { setTimeout as wait } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { type AgentEvent, ClientError, type EventPage } from '#api/client/index.ts';
import { asAgentError, errorText } from '#base/error.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { type EventNames, eventText } from '#base/wording/event-text.ts';
import { explainFailure } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import { nodeFlags, parseWholeNumber } from '../option-values.ts';
import { clean } from '../table.ts';
import { columns, labelled } from '../terminal.ts';

const pageLimit = 1000;
const pollMs = 500;
const membersAtOnce = 32;
const membersEveryMs = 5000;

interface Options {
  readonly last: number;
  readonly type?: string;
  readonly follow?: true;
  readonly node?: string;
  readonly all?: true;
}

type Ask = (query: { last: number } | { after: number }) => Promise<EventPage>;

function localTime(date: Date): string {
  const day = date.toDateString();
  const time = date.toTimeString().slice(0, 8);
  return day === new Date().toDateString() ? time : `${day.slice(4, 10)} ${time}`;
}

/** `source` is a column between the time and the text. */
export function eventLine(event: AgentEvent, names: EventNames, source = ''): string {
  const { title, cause } = eventText(event, names);
  // On a terminal, the local time to the second leaves more room for the text.
  const at = columns() === null ? event.at : localTime(new Date(event.at));
  const label = `${at}  ${source}`;
  return labelled(label, label.length, clean(cause === '' ? title : `${title} (${cause})`));
}

const lastOf = <T>(items: readonly T[], count: number): T[] =>
  items.slice(Math.max(0, items.length - count));

const wantedIn = (page: EventPage, { type = '' }: Options): AgentEvent[] =>
  page.events.filter((event) => event.type.startsWith(type));

/** The last events that the options ask for, as one page. */
async function pastOf(ask: Ask, options: Options): Promise<EventPage> {
  const { last, type = '' } = options;
  let page = await ask({ last: type === '' ? last : pageLimit });
  let past = wantedIn(page, options);
  if (type === '' || past.length >= last) return { ...page, events: lastOf(past, last) };
  // Events of one type may lie far back.
  past = [];
  const names: Record<string, string> = {};
  for (let after = 0, isFull = true; isFull; after = page.next) {
    page = await ask({ after });
    past = lastOf([...past, ...wantedIn(page, options)], last);
    Object.assign(names, page.names);
    isFull = page.events.length === pageLimit;
  }
  return { ...page, names, events: past };
}

interface Following {
  readonly ask: Ask;
  /** null if the member has not answered yet. */
  readonly from: EventPage | null;
  /** For a member that has joined since the start: none of its events is a past one. */
  readonly isNew?: boolean;
  readonly show: (page: EventPage) => void;
  /** Whether the error may pass. */
  readonly mayPass: (thrown: unknown) => boolean;
  /** Called once for each outage. */
  readonly onLost: (thrown: unknown) => void;
  readonly isWanted: () => boolean;
}

const whyOf = (thrown: unknown): string => clean(errorText(explainFailure(thrown)));

async function follow(options: Options, following: Following): Promise<void> {
  const { ask, show, mayPass, onLost, isWanted } = following;
  const first = (): Promise<EventPage> =>
    following.isNew ? ask({ after: 0 }) : pastOf(ask, options);
  let page = following.from;
  let isLost = page === null;
  while (isWanted()) {
    await wait(!isLost && page?.events.length === pageLimit ? 0 : pollMs);
    try {
      // An agent that is stopping or joining gives no name.
      page = page ? { ...page, ...(await ask({ after: page.next })) } : await first();
      show({ ...page, events: wantedIn(page, options) });
      isLost = false;
    } catch (thrown) {
      if (!isWanted()) return;
      if (!mayPass(thrown)) throw thrown;
      if (!isLost) onLost(thrown);
      isLost = true;
    }
  }
}

const askerOf =
  ({ client }: Context, node: string | undefined): Ask =>
  (query) =>
    client.listEvents({ ...query, node, limit: pageLimit });

async function eventsOfOne(context: Context, options: Options): Promise<void> {
  const ask = askerOf(context, options.node);
  function show(page: EventPage): void {
    for (const event of page.events) context.print(event, () => eventLine(event, page));
  }
  const from = await pastOf(ask, options);
  show(from);
  if (!options.follow) return;
  const onLost = (thrown: unknown): void =>
    context.io.err(`bellwether: ${whyOf(thrown)}; trying again\n`);
  await follow(options, { ask, from, show, mayPass: passes, onLost, isWanted: () => true });
}

/** A member may be down or just removed, and the others still count. */
const isOfOneMember = (thrown: unknown): boolean =>
  passes(thrown) || (thrown instanceof ClientError && thrown.code === 'not-found');

/** With `--json`, the line has the form of a failure, and so can't be taken for an event. */
function reportMissing({ io, json, options }: Context, node: string, thrown: unknown): void {
  const { code } = thrown instanceof ClientError ? thrown : asAgentError(thrown);
  const detail = `the events of ${node} are missing: ${whyOf(thrown)}`;
  if (json) io.out(`${JSON.stringify({ ok: false, node, code, detail })}\n`);
  io.err(`bellwether: ${detail}${options.follow ? '; trying again' : ''}\n`);
}

async function eventsOfAll(context: Context, options: Options): Promise<void> {
  const { client, print } = context;
  const memberNames = async (): Promise<string[]> =>
    (await client.listMembers()).members.map(({ name }) => name);
  let names = await memberNames();
  const width = Math.max(...names.map(({ length }) => length));
  const show = (node: string, event: AgentEvent, page: EventPage): void =>
    print({ node, ...event }, () => eventLine(event, page, `${node.padEnd(width)}  `));

  const slots = createSemaphore(membersAtOnce);
  const pages = new Map<string, EventPage>();
  const missing = new Map<string, unknown>();
  async function read(node: string): Promise<void> {
    try {
      pages.set(node, await pastOf(askerOf(context, node), options));
    } catch (thrown) {
      if (!isOfOneMember(thrown)) throw thrown;
      missing.set(node, thrown);
    }
  }
  await Promise.all(names.map((node) => slots.run(() => read(node))));
  const past = [...pages]
    .flatMap(([node, page]) => page.events.map((event) => ({ node, event, page })))
    .sort((a, b) => Date.parse(a.event.at) - Date.parse(b.event.at));
  for (const { node, event, page } of lastOf(past, options.last)) show(node, event, page);
  for (const [node, thrown] of missing) reportMissing(context, node, thrown);
  if (pages.size === 0) throw new ExitError('not now', 'no member has answered');
  if (!options.follow)
    return context.exit(missing.size === 0 ? exitCodes.ok : exitCodes['not now']);

  // Each member has its own loop, so that a silent one holds up no other.
  const followed = new Set<string>();
  const failure = Promise.withResolvers<never>();
  function begin(node: string): void {
    followed.add(node);
    follow(options, {
      ask: askerOf(context, node),
      from: pages.get(node) ?? null,
      isNew: !pages.has(node) && !missing.has(node),
      show: (page) => {
        for (const event of page.events) show(node, event, page);
      },
      mayPass: isOfOneMember,
      onLost: (thrown) => reportMissing(context, node, thrown),
      isWanted: () => names.includes(node),
    }).then(() => {
      followed.delete(node);
      pages.delete(node);
      missing.delete(node);
    }, failure.reject);
  }
  try {
    for (;;) {
      for (const node of names) if (!followed.has(node)) begin(node);
      await Promise.race([wait(membersEveryMs), failure.promise]);
      names = await memberNames().catch(() => names);
    }
  } finally {
    // The other loops end too, and do not report their aborted calls.
    names = [];
  }
}

function events(context: Context): Promise<void> {
  const options = context.options as unknown as Options;
  return options.all ? eventsOfAll(context, options) : eventsOfOne(context, options);
}

export function addEventsCommand(program: Command, act: Act): void {
  program
    .command('events')
    .description("show the agent's latest events with their causes; with --json, one a line")
    .option('-f, --follow', 'keep printing new events')
    .option('-n, --last <count>', 'how many past events, up to 1000', parseWholeNumber, 30)
    .option('--type <prefix>', 'only types that begin with this, such as member or daemon')
    .option(...nodeFlags)
    .addOption(
      new Option(
        '--all',
        "merge all members' events; exits with 9 if a member's are missing",
      ).conflicts('node'),
    )
    .action(act(events));
}
