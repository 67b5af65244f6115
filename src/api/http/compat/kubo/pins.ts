/** The commands of kubo's RPC that add files and CARs, and write pins. */

import { present } from '#base/assert.ts';
import type { Agent } from '../../agent.ts';
import { noteSubjects } from '../../server/audit-trail.ts';
import { writeOptionsOf } from '../../server/fields.ts';
import { whenGone } from '../../server/request-body.ts';
import { type OptionRules, off } from '../options.ts';
import { jsonHeaders, sendLines } from '../streams.ts';
import { addCars, addedIn, addFiles, addRules } from '../uploads.ts';
import {
  existingPin,
  findPin,
  type ListedPin,
  pinAll,
  pinOne,
  unpinAll,
  updatedFields,
} from '../users-pins.ts';
import { type KuboCall, type RpcCommand, some, two } from './command.ts';
import type { MfsDeps } from './mfs.ts';
import { addsToFiles, placingOf } from './mfs-add.ts';
import { immutablePaths } from './paths.ts';

const updateMsMax = 600_000;

/** Announcing is up to the nodes, and the others act on the client. */
const harmless = ['fast-provide*', 'progress', 'quiet', 'quieter', 'silent'];
const kuboAddRules: OptionRules = {
  known: [
    ...harmless,
    'only-hash',
    'pin',
    'pin-name',
    'preserve-mode',
    'preserve-mtime',
    'to-files',
    'stdin-name',
    'ignore*',
    'dereference*',
    'inline-limit',
  ],
  fixed: {
    trickle: off,
    inline: off,
    fscache: off,
    'empty-dirs': ['true'],
    'max-file-links': ['174'],
    'max-directory-links': ['0'],
    'max-hamt-fanout': ['256'],
  },
  short: {
    E: 'empty-dirs',
    H: 'hidden',
    n: 'only-hash',
    p: 'progress',
    q: 'quiet',
    Q: 'quieter',
    r: 'recursive',
    s: 'chunker',
    t: 'trickle',
    w: 'wrap-with-directory',
  },
};
const recursively: OptionRules = {
  known: [...harmless, 'name', 'stream'],
  fixed: { recursive: ['true'], type: ['recursive'] },
  short: { r: 'recursive', n: 'name' },
};

/** kubo's commands set nothing but a name, so an existing pin keeps its other fields. */
async function* added(agent: MfsDeps, call: KuboCall): AsyncGenerator<object> {
  const { options } = call;
  const fields = options.flag('pin', true) ? { name: options.text('pin-name') } : null;
  // A silent kubo still lists the folders.
  const isSilent = options.flag('silent');
  // Progress follows the upload, because an answer that has begun can't have an error's status.
  const hasProgress = options.flag('progress');
  for (const root of await addFiles(agent, call, options, fields, placingOf(agent, call)))
    for await (const { name, cid, size } of addedIn(root)) {
      const Name = root.folders.size === 0 ? root.name : name;
      if (hasProgress && root.fileBytes.has(Name)) yield { Name, Bytes: root.fileBytes.get(Name) };
      if (!isSilent || root.folders.has(name))
        yield { Name: name, Hash: `${cid}`, Size: `${size}` };
    }
}

async function* imported(agent: MfsDeps, call: KuboCall) {
  const { options } = call;
  const pins = options.flag('pin-roots', true);
  const { roots } = await addCars(agent, call, pins ? {} : null);
  const Stats = { BlockCount: 0, BlockBytesCount: 0 };
  for (const root of roots) {
    const pin = present(await agent.pinset.pins.latest(root), 'the pin of an import');
    Stats.BlockCount += pin.blocks ?? 0;
    Stats.BlockBytesCount += pin.bytes ?? 0;
    if (pins) yield { Root: { Cid: { '/': pin.given }, PinErrorMsg: '' } };
  }
  if (options.flag('stats')) yield { Stats };
}

/** The audit log gets the CIDs too, because the arguments may have been in the body. */
function sendPins({ request, reply }: KuboCall, pins: readonly ListedPin[]) {
  const Pins = pins.map(({ given }) => given);
  noteSubjects(request, Pins);
  return reply.headers(jsonHeaders).send(`${JSON.stringify({ Pins })}\n`);
}

/** An upload that was not to be pinned loses the name and the expiry of its temporary pin. */
async function pinAdd(pinset: Agent['pinset'], call: KuboCall) {
  const { pins } = pinset;
  const { args, options, request } = call;
  const items = (await immutablePaths(pinset, args)).map(async (cid) => {
    const name = options.text('name') ?? (await findPin(pins, cid))?.name ?? '';
    return { cid, fields: { name, expiresAt: null } };
  });
  const how = { ...writeOptionsOf(request), signal: whenGone(call.reply) };
  const made = await pinAll(pins, await Promise.all(items), how);
  return sendPins(call, made);
}

async function pinRm(pinset: Agent['pinset'], call: KuboCall) {
  const { pins } = pinset;
  // aioipfs recognises a missing pin by exactly these words of kubo's.
  const missing = 'not pinned or pinned indirectly';
  const paths = await immutablePaths(pinset, call.args);
  const found = await Promise.all(paths.map((text) => existingPin(pins, text, missing)));
  await unpinAll(pins, found, writeOptionsOf(call.request));
  return sendPins(call, found);
}

async function pinUpdate(pinset: Agent['pinset'], call: KuboCall) {
  const { pins } = pinset;
  const { options } = call;
  const [from = '', to = ''] = await immutablePaths(pinset, call.args);
  const unpins = options.flag('unpin', true);
  const how = writeOptionsOf(call.request);
  const signal = whenGone(call.reply);
  const old = await existingPin(pins, from);
  const next = await pinOne(pins, to, await updatedFields(pins, old, to), { ...how, signal });
  const waiting = { waitMs: updateMsMax, signal };
  if (unpins) await pins.unpinReplaced({ old: old.cid, next }, { ...how, ...waiting });
  return sendPins(call, [old, next]);
}

export const pinCommands = (agent: MfsDeps): RpcCommand[] => [
  {
    name: 'add',
    kind: 'upload',
    options: [addRules, kuboAddRules],
    forOneName: addsToFiles,
    run: (call) => sendLines(call.reply, added(agent, call)),
  },
  {
    name: 'dag/import',
    kind: 'upload',
    options: [
      {
        known: [...harmless, 'pin-roots', 'stats', 'allow-big-block'],
        fixed: { 'local-only': off },
      },
    ],
    run: (call) => sendLines(call.reply, imported(agent, call)),
  },
  {
    name: 'pin/add',
    kind: 'write',
    args: some,
    options: [recursively],
    run: (call) => pinAdd(agent.pinset, call),
  },
  {
    name: 'pin/rm',
    kind: 'write',
    args: some,
    options: [recursively],
    run: (call) => pinRm(agent.pinset, call),
  },
  {
    name: 'pin/update',
    kind: 'write',
    args: two,
    options: [{ known: [...harmless, 'unpin'] }],
    run: (call) => pinUpdate(agent.pinset, call),
  },
];
