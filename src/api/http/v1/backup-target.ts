/** The routes with which `backup --to` and `restore --from` work on a running cluster. */

import { Readable } from 'node:stream';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import { timeText } from '#base/system/time-text.ts';
import { heldSnapshotSchema } from '#base/wire/files/backup-hold.ts';
import { ruleSchema } from '#base/wire/files/pin-rule.ts';
import { conditionTextMax } from '#base/wire/fleet/monitoring-rows.ts';
import { cidOf } from '#content/ipld/cid-reference.ts';
import { carType } from '#content/ipld/media-type.ts';
import { timeoutMsDefault } from '#files/pins/api.ts';
import type { Agent } from '../agent.ts';
import { callerOf } from '../server/access.ts';
import { nameField, wholeNumber } from '../server/fields.ts';
import { reading, whole } from '../server/request-body.ts';
import { type Route, route } from '../server/route.ts';

const cid = z.string().max(200);
const params = z.object({ id: z.string().regex(/^[0-9a-f]{16}$/, 'It takes 16 hex digits') });
const targetId = z.string().regex(/^[0-9a-f]{32}$/, 'It takes 32 hex digits');
const pathId = params.shape.id
  .optional()
  .describe('A hash of its path, for `backupPaths` in the status');
const only = z.array(nameField).max(1000).nullable().describe('The names that it is limited to');
const wantedBlock = z.strictObject({
  cid,
  root: cid.describe('The pin that it belongs to'),
  bytes: z.int().min(0).describe('The largest size of the block, as far as that is known'),
});
const condition = z.string().min(1).max(conditionTextMax).nullable().optional();
const state = { 200: { description: 'Committed and applied', schema: 'BackupState' } } as const;

export function createBackupTargetRoutes(
  agent: Pick<Agent, 'pinset' | 'monitoring' | 'reads'>,
): Route[] {
  const { backups } = agent.pinset;
  const stateNow = () => ({ backup: agent.monitoring().backups.status() });
  return [
    route({
      operationId: 'putBackupHold',
      method: 'PUT',
      url: '/v1/backup/holds/{id}',
      summary: "Keeps the copies of a backup's snapshot for five minutes, or all copies before it",
      access: 'write',
      params,
      body: z.strictObject({ snapshot: heldSnapshotSchema.nullable() }),
      answers: {
        200: { description: 'Committed and applied', schema: 'BackupHold' },
      },
      handle: async ({ params: { id }, body }, { request }) => ({
        until: timeText(await backups.hold(callerOf(request), id, body.snapshot)),
      }),
    }),
    route({
      operationId: 'deleteBackupHold',
      method: 'DELETE',
      url: '/v1/backup/holds/{id}',
      summary: 'Ends the hold of a backup',
      access: 'write',
      params,
      answers: { 200: { description: 'Committed and applied', schema: 'BackupHold' } },
      handle: async ({ params: { id } }, { request }) => {
        await backups.endHold(callerOf(request), id);
        return { until: null };
      },
    }),
    route({
      operationId: 'readBackupBlocks',
      method: 'POST',
      url: '/v1/backup/blocks',
      summary: 'The listed blocks in their order, without those that no node has',
      access: 'write',
      body: z.strictObject({ blocks: z.array(wantedBlock).max(2000) }),
      answers: { 200: { description: 'A CAR without roots', types: [carType] } },
      handle: ({ body }, { reply }) =>
        reply
          .header('content-type', carType)
          .send(Readable.from(swept(agent.reads.blockBatch(body.blocks)), { objectMode: false })),
    }),
    route({
      operationId: 'recordBackup',
      method: 'PUT',
      url: '/v1/backup/last',
      summary: 'Records a complete backup, for the status and the alert `backup-stale`',
      access: 'write',
      body: z.strictObject({
        snapshot: z.string().min(1).max(64),
        targetId: targetId.optional(),
        tookMs: z.int().min(0).describe('The time since its snapshot was taken'),
        only,
      }),
      answers: state,
      handle: ({ body }) =>
        agent.monitoring().backups.record(body, timeoutMsDefault).then(stateNow),
    }),
    route({
      operationId: 'putBackupCondition',
      method: 'PUT',
      url: '/v1/backup/targets/{id}',
      summary: 'Records that a target is damaged or short of room; null ends that incident',
      access: 'write',
      params: z.object({ id: targetId }),
      body: z.strictObject({ damage: condition, shortage: condition, pathId }),
      answers: state,
      handle: ({ params: { id }, body }) =>
        agent.monitoring().backups.setCondition(id, body, timeoutMsDefault).then(stateNow),
    }),
    route({
      operationId: 'putBackupSchedule',
      method: 'PUT',
      url: '/v1/backup/schedule',
      summary: 'Records that a timer makes backups, so that `backup-stale` fires if none is made',
      access: 'write',
      body: z.strictObject({ only }),
      answers: state,
      handle: ({ body }) =>
        agent.monitoring().backups.schedule(body.only, timeoutMsDefault).then(stateNow),
    }),
    route({
      operationId: 'deleteBackupSchedule',
      method: 'DELETE',
      url: '/v1/backup/schedule',
      summary: 'Forgets the timer and the last backup, which ends `backup-stale`',
      access: 'write',
      answers: state,
      handle: () => agent.monitoring().backups.unschedule(timeoutMsDefault).then(stateNow),
    }),
    route({
      operationId: 'findPinsWithoutCopy',
      method: 'POST',
      url: '/v1/backup/lacking',
      summary: 'The given CIDs that are pinned, and of which no node has a whole copy',
      access: 'write',
      body: z.strictObject({ cids: z.array(cid).max(100) }),
      answers: { 200: { description: 'In the order given', schema: 'BackupCids' } },
      handle: async ({ body }, { request }) => ({
        cids: await backups.withoutCopy(callerOf(request), body.cids.map(cidOf)),
      }),
    }),
    route({
      operationId: 'supplyBackupContent',
      method: 'POST',
      url: '/v1/backup/content',
      summary:
        'Stores the DAGs of a CAR and changes no pin; a root without one is pinned for a day',
      access: 'write',
      query: z.strictObject({
        bytes: wholeNumber(0),
        on: z
          .union([z.string().transform((term) => [term]), z.array(z.string())])
          .pipe(ruleSchema)
          .optional(),
      }),
      streams: [carType],
      answers: {
        200: { description: 'Stored; the roots that had no pin', schema: 'BackupCids' },
        507: { description: 'No node has enough free space' },
      },
      handle: async ({ query: { bytes, on } }, { request }) => {
        const source = request.body;
        if (!(source instanceof Readable))
          throw new AgentError('bad-request', `the body is missing: send ${carType}`);
        const cids = await reading(source, (body) =>
          backups.supply(callerOf(request), { car: whole(body), bytes, on }),
        );
        return { cids };
      },
    }),
  ];
}
