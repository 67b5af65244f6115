/** The `events` command, which prints an agent's latest events and can follow new ones. */

import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import { errorText } from '../../base/error.ts';
import type { AgentEvent, EventPage } from '../../client/index.ts';
import { type EventNames, eventText } from '../../wording/event-text.ts';
import { explained } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { parseWholeNumber } from '../option-values.ts';
import { clean } from '../table.ts';
import { columns, labelled } from '../terminal.ts';

const pageLimit = 1000;
const pollMs = 500;

function localTime(date: Date): string {
  const day = date.toDateString();
  const time = date.toTimeString().slice(0, 8);
  return day === new Date().toDateString() ? time : `${day.slice(4, 10)} ${time}`;
}

export function eventLine(event: AgentEvent, names: EventNames): string {
  const { title, cause } = eventText(event, names);
  // On a terminal, the local time to the second leaves more room for the text.
  const at = columns() === null ? event.at : localTime(new Date(event.at));
  return labelled(`${at}  `, at.length + 2, clean(cause === '' ? title : `${title} (${cause})`));
}

async function events({ client, io, options, print }: Context): Promise<void> {
  const { last, type = '', follow } = options as { last: number; type?: string; follow?: true };
  const ask = (query: { last: number } | { after: number }): Promise<EventPage> =>
    client.listEvents({ ...query, limit: pageLimit });
  const wanted = (page: EventPage): AgentEvent[] =>
    page.events.filter((event) => event.type.startsWith(type));
  const show = (event: AgentEvent): void => print(event, () => eventLine(event, page));
  let page = await ask({ last: type === '' ? last : pageLimit });
  let past = wanted(page);
  // Events of one type may lie far back.
  if (type !== '' && past.length < last) {
    past = [];
    const names: Record<string, string> = {};
    for (let after = 0, isFull = true; isFull; after = page.next) {
      page = await ask({ after });
      past = [...past, ...wanted(page)].slice(-last);
      Object.assign(names, page.names);
      isFull = page.events.length === pageLimit;
    }
    page = { ...page, names };
  }
  past.slice(last === 0 ? pageLimit : -last).forEach(show);
  for (let isLost = false; follow === true; await wait(page.events.length < pageLimit ? pollMs : 0))
    try {
      // An agent that is stopping or joining gives no name.
      page = { ...page, ...(await ask({ after: page.next })) };
      wanted(page).forEach(show);
      isLost = false;
    } catch (thrown) {
      if (!passes(thrown)) throw thrown;
      if (!isLost) io.err(`bellwether: ${errorText(explained(thrown))}; trying again\n`);
      isLost = true;
      page = { ...page, events: [] };
    }
}

export function addEventsCommand(program: Command, act: Act): void {
  program
    .command('events')
    .description("show the agent's latest events with their causes; with --json, one a line")
    .option('-f, --follow', 'keep printing new events')
    .option('-n, --last <count>', 'how many past events, up to 1000', parseWholeNumber, 30)
    .option('--type <prefix>', 'only types that begin with this, such as member or daemon')
    .action(act(events));
}
