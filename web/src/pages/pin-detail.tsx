/** One pin: its policy, each copy with its progress, and the changes that can be made to it. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { PinWritten } from '#api/client/generated/types.ts';
import { withoutCode } from '#base/error.ts';
import { everywhereMax } from '#base/wire/files/pin-rule.ts';
import { listOf } from '#base/words.ts';
import type { ShownPin } from '#files/pins/listing.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { act } from '../actions.tsx';
import { send, urlOf } from '../api.ts';
import { moment, plural, size, unknown } from '../format.ts';
import { useLive } from '../live.ts';
import { Download } from '../parts/download.tsx';
import { Badge, Blocked, Card, Facts, Loaded, Meter, Table } from '../parts/layout.tsx';
import { PublicMark } from '../parts/publishing.tsx';
import { goTo, linkTo } from '../route.ts';
import { namesDown, whyNoChanges } from './page.ts';

type Copy = ShownPin['copies'][number];

function Progress({ copy: { status }, bytes }: { copy: Copy; bytes: number | null }): VNode {
  if (!status) return <>{unknown}</>;
  const total = status.bytesTotal ?? bytes;
  const done = status.bytesDone ?? 0;
  return total ? <Meter percent={(100 * done) / total} /> : <span>{size(done)}</span>;
}

export function Copies({ pin }: { pin: ShownPin }): VNode {
  const { verified, min, max, copies, bytes } = pin;
  const fetching = copies.find(({ status }) => status?.state === 'fetching');
  const tone =
    verified === null ? 'plain' : verified >= min ? 'good' : verified > 0 ? 'warn' : 'bad';
  return (
    <span class="badges">
      <Badge tone={tone}>
        {verified ?? 'not known'} (
        {min === max ? min : max === everywhereMax ? `at least ${min}` : `${min} to ${max}`} wanted)
      </Badge>
      {fetching && <Progress copy={fetching} bytes={bytes} />}
    </span>
  );
}

function ruleText({ on = [], max }: ShownPin): string {
  if (max === everywhereMax)
    return on.length === 0 ? 'every node' : `every node of ${on.join(', ')}`;
  return on.length === 0 ? 'any node' : `only on ${on.join(', ')}`;
}

const pairsOf = ({ labels }: ShownPin): string[] =>
  Object.entries(labels).map((pair) => pair.join('='));

export const Labels = ({ pin }: { pin: ShownPin }): VNode => (
  <span class="badges">
    {pairsOf(pin).length === 0
      ? unknown
      : pairsOf(pin).map((pair) => <Badge key={pair}>{pair}</Badge>)}
  </span>
);

function labelsIn(text: string): Record<string, string> {
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== '');
  const wrong = lines.find((line) => !/^[^=]+=/.test(line));
  if (wrong !== undefined) throw new Error(`the label “${wrong}” is not KEY=VALUE`);
  return Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)));
}

/** The version makes the change fail if somebody else has changed the pin meanwhile. */
const urlAt = ({ cid, version }: ShownPin): string =>
  urlOf(['v1', 'pins', cid], { expectedVersion: version });

const changePolicy = (pin: ShownPin): Promise<void> =>
  act(
    {
      title: 'Change the policy',
      body: (
        <>
          <label>
            Name <input name="name" defaultValue={pin.name} maxLength={512} />
          </label>
          <label>
            Minimum copies{' '}
            <input name="min" type="number" min={1} max={100} required defaultValue={pin.min} />
          </label>
          <label>
            Maximum copies{' '}
            <input name="max" type="number" min={1} max={100} required defaultValue={pin.max} />
          </label>
          <label>
            Labels, one KEY=VALUE a line{' '}
            <textarea name="labels" defaultValue={pairsOf(pin).join('\n')} />
          </label>
          <p>Copies above the maximum are deleted.</p>
        </>
      ),
      confirm: 'Save',
    },
    async ({ name, min, max, labels = '' }) => {
      await send('PUT', urlAt(pin), {
        name,
        min: Number(min),
        max: Number(max),
        labels: labelsIn(labels),
      });
      return 'The policy is changed.';
    },
  );

/** Why a pin stays after its removal, or null if it is gone. */
export function whyKept({ keptFor = [], keptForShares = 0 }: PinWritten): string | null {
  const reasons = [
    ...(keptFor.length > 0 ? [`as a version of ${listOf(keptFor.map((name) => `@${name}`))}`] : []),
    ...(keptForShares > 0 ? [`until the end of ${plural(keptForShares, 'share')}`] : []),
  ];
  return reasons.length === 0 ? null : reasons.join(', and ');
}

function CopyState({ copy, isLost }: { copy: Copy; isLost: boolean }): VNode {
  if (isLost) return <Badge tone="bad">node is down</Badge>;
  if (copy.verified) return <Badge tone="good">verified</Badge>;
  const state = copy.status?.state ?? 'not reported';
  return <Badge tone={state === 'pinned' ? 'plain' : 'warn'}>{state}</Badge>;
}

export function PinDetail({ cid, status }: { cid: string; status: StatusPage }): VNode {
  const blocked = whyNoChanges(status);
  const down = namesDown(status);
  const [isRemoving, setRemoving] = useState(false);
  const live = useLive<ShownPin & { readonly public: boolean }>(
    urlOf(['v1', 'pins', cid]),
    isRemoving ? 60_000 : 1000,
  );
  const remove = async (pin: ShownPin): Promise<void> => {
    const body = <p>Every node deletes its copy of “{pin.name || cid}”. This cannot be undone.</p>;
    setRemoving(true);
    await act({ title: 'Remove this pin?', body, confirm: 'Remove', harmful: true }, async () => {
      const kept = whyKept(await send<PinWritten>('DELETE', urlAt(pin)));
      if (kept !== null) return `It stays pinned ${kept}.`;
      goTo('files', { view: 'copies' });
      await new Promise((resolve) =>
        addEventListener('hashchange', () => setTimeout(resolve, 100), { once: true }),
      );
      return 'The pin is removed.';
    });
    setRemoving(false);
  };
  const buttons = (pin: ShownPin): VNode => (
    <>
      <a href={linkTo('files', { cid: pin.cid })}>Open</a>
      <Download cid={pin.cid} name={pin.name} />
      <button type="button" disabled={blocked !== null} onClick={() => changePolicy(pin)}>
        Change policy
      </button>
      <button type="button" disabled={blocked !== null} onClick={() => remove(pin)}>
        Remove
      </button>
    </>
  );
  return (
    <Loaded live={live}>
      {(pin) => (
        <>
          <Card title={pin.name || '(no name)'} aside={buttons(pin)}>
            <Blocked reason={blocked} />
            {pin.why && <p class="notice warn">{pin.why}</p>}
            <p>
              <code>{pin.given}</code>
              <PublicMark of={pin} />
            </p>
            <Facts
              of={{
                Size: size(pin.bytes),
                'Verified copies': <Copies pin={pin} />,
                Placement: ruleText(pin),
                Labels: <Labels pin={pin} />,
                Created: moment(pin.createdAt),
                Expires: pin.expiresAt === null ? 'never' : moment(pin.expiresAt),
              }}
            />
          </Card>
          <Card title="Copies">
            <Table
              rows={pin.copies}
              keyOf={({ peerId }) => peerId}
              empty="No node has been chosen yet."
              columns={{
                Node: ({ node }) => <a href={linkTo('nodes', { name: node })}>{node}</a>,
                State: (copy) => <CopyState copy={copy} isLost={down.includes(copy.node)} />,
                Progress: (copy) =>
                  down.includes(copy.node) ? (
                    unknown
                  ) : copy.verified ? (
                    <Meter percent={100} tone="good" />
                  ) : (
                    <Progress copy={copy} bytes={pin.bytes} />
                  ),
                'Last error': ({ status }) => withoutCode(status?.lastError ?? unknown),
              }}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
