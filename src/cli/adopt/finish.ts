/** `adopt ipfs-cluster --finish`: checks the copies, and has the nodes take the kubo pins. */

import { setTimeout as wait } from 'node:timers/promises';
import type { Adoption, Client, Pin } from '#api/client/index.ts';
import { withoutCode } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { apiPages } from '../client/pages.ts';
import type { Context } from '../command.ts';
import { copiesText, hasCopies } from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import { clean, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { adoptedCids, listText } from './adopt.ts';
import { leftoversOf, leftoversText } from './leftovers.ts';
import { removeAll } from './removals.ts';

const pollMs = 500;
const stalledMsDefault = 120_000;

/** The copies of a pin, and the errors of those that failed, such as a full disk. */
function lackOf(pin: Pin): string {
  const errors = pin.copies.flatMap(({ node, status }) =>
    status?.lastError ? `${node}: ${withoutCode(status.lastError)}` : [],
  );
  return [`verified copies: ${copiesText(pin)}`, ...errors].join('; ');
}

/** A pin for every peer cannot have more copies than there are nodes, whatever its minimum. */
async function unverifiedIn(client: Client, adopted: ReadonlySet<string>, nodes: number) {
  const found: { cid: string; reason: string }[] = [];
  for await (const page of apiPages((after) => client.listPins({ after, limit: 500 })))
    for (const pin of page.pins)
      if (adopted.has(pin.cid) && !hasCopies({ ...pin, min: Math.min(pin.min, nodes) }))
        found.push({ cid: pin.given, reason: lackOf(pin) });
  return found;
}

const waitingIn = ({ peers }: Adoption): Adoption['peers'] =>
  peers.filter(({ node, progress }) => node !== null && progress?.isDone !== true);

async function handedOver(client: Client, begun: Adoption, stalledMs: number): Promise<Adoption> {
  let now = begun;
  let movedMs = performance.now();
  while (waitingIn(now).length > 0) {
    if (performance.now() - movedMs > stalledMs) {
      const causes = waitingIn(now).map(
        ({ node, progress }) => `${node?.name}: ${progress?.obstacle ?? 'it has not reported'}`,
      );
      const text = `not finished yet: ${clean(causes.join('; '))}. The nodes go on; repeat this`;
      throw new ExitError('not now', text);
    }
    await wait(pollMs);
    const next = await client.getAdoption();
    if (JSON.stringify(next) !== JSON.stringify(now)) movedMs = performance.now();
    now = next;
  }
  return now;
}

const resultText = ({ peers }: Adoption): string =>
  tableOf(
    ['PEER', 'NODE', 'NOW OURS', 'REMOVED', 'LEFT TO THEIR USER'],
    peers.map(({ name, node, progress }) => [
      name,
      node?.name ?? 'none, so its kubo keeps its pins',
      ...[progress?.taken, progress?.removed, progress?.left].map(
        (count) => count?.toString() ?? null,
      ),
    ]),
  );

function lastWords({ peers }: Adoption, requests: number): string {
  const alone = peers.filter(({ node }) => node === null).map(({ id, name }) => name || id);
  const lines = [
    requests > 0 && `The Pinning Service API lists ${plural(requests, 'pin')} under their old ids.`,
    alone.length > 0 &&
      `These peers have no node, and may still run: ${clean(alone.join(', '))}. What is pinned ` +
        'through them does not arrive here.',
    'Finished. Do not start the ipfs-cluster peers again.',
  ];
  return lines.flatMap((line) => (line ? wrapText(`${line}\n`) : [])).join('');
}

export async function finishAdoption({ client, io, options, print }: Context): Promise<void> {
  const before = await client.getAdoption();
  const cids = await adoptedCids(client);
  const { members } = await client.listMembers();
  const nodes = members
    .filter(({ role }) => role === 'master' || role === 'worker')
    .map(({ name }) => name);
  const unverified = before.isFinishing
    ? []
    : await unverifiedIn(client, new Set(cids), nodes.length);
  if (unverified.length > 0) {
    io.err(listText('These lack verified copies:', unverified));
    const count = plural(unverified.length, 'pin');
    throw new ExitError(
      'not now',
      `${count} not verified yet; repeat this once every kubo has run for some minutes. ` +
        'If nobody has a pin even then, remove it with pin rm',
    );
  }
  if (options.dryRun === true)
    return print(before, () => 'Every adopted pin is verified. Nothing is changed.\n');
  const stalledMs = (options.wait as number | undefined) ?? stalledMsDefault;
  const done = await handedOver(client, await client.finishAdoption(), stalledMs);
  const { requests } = await removeAll(client, cids, { keep: true });
  const kubos = await leftoversOf(client, nodes);
  print(
    { ...done, requests, kubos },
    () => `${resultText(done)}\n${leftoversText(kubos)}${lastWords(done, requests)}`,
  );
}
