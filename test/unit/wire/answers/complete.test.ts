/**
 * The routes make the compiler check that the agent has every field of a schema. This checks the
 * other direction: tsc names each field of the agent's types that a schema lacks.
 */
import { expect, test } from 'vitest';
import type * as sent from '../../../../src/client/generated/types.ts';
import type { DaemonView } from '../../../../src/daemons/api.ts';
import type * as operations from '../../../../src/operations/api.ts';
import type { RecoveryPlan } from '../../../../src/operations/recovery/api.ts';
import type { ShownPin } from '../../../../src/pinset/pins/listing.ts';
import type { Readiness } from '../../../../src/status/mode.ts';
import type { MemberDetail, StatusPage } from '../../../../src/status/status-document.ts';
import type { EventData } from '../../../../src/wire/event.ts';

type Named<T> = keyof { [K in keyof T as string extends K ? never : K]: true } & keyof T & string;
type FieldOf<T, K> = T extends unknown ? (K extends keyof T ? T[K] : never) : never;

type Lacking<Own, Schema, Path extends string = ''> = Own extends readonly (infer Item)[]
  ? Lacking<Item, FieldOf<Schema, number>, Path>
  : Own extends string | number | boolean | null | undefined
    ? never
    : {
        [K in Named<Own>]-?: [FieldOf<Schema, K>] extends [never]
          ? `${Path}.${K}`
          : Lacking<Own[K], FieldOf<Schema, K>, `${Path}.${K}`>;
      }[Named<Own>];

type AllLacking =
  | Lacking<StatusPage, sent.Status>
  | Lacking<MemberDetail, sent.MemberDetail>
  | Lacking<Readiness, sent.Readiness>
  | Lacking<DaemonView, sent.Daemon>
  | Lacking<ShownPin, sent.Pin>
  | Lacking<RecoveryPlan, sent.RecoveryPlan>
  | Lacking<operations.TermReport, sent.TermReport>
  | Lacking<operations.SwitchoverAnswer, sent.Transfer>
  | Lacking<operations.DrainState, sent.Drain>
  | Lacking<operations.NetworkKeysState, sent.NetworkKeys>
  | Lacking<EventData, { [Event in sent.AgentEvent as Event['type']]: Event['data'] }>;

test("the schemas lack no field of the agent's types", () => {
  const lacking: Record<AllLacking, never> = {};
  // The check itself finds a field that is missing.
  const found: Lacking<{ a: { b: 1; c: 2 }[] | null }, { a: { b: 1 }[] | null }> = '.a.c';
  expect([lacking, found]).toEqual([{}, '.a.c']);
});
