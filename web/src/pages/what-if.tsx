/** Asks what the loss of some members would do. It changes nothing. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { MemberRow } from '#fleet/status/status-document.ts';
import { urlOf } from '../api.ts';
import { count, size } from '../format.ts';
import { useLive } from '../live.ts';
import { Badge, Card, Empty, Facts, Loaded } from '../parts/layout.tsx';

interface Outcome {
  readonly quorum: boolean;
  readonly leader: string | null;
  readonly pinsBelowMin: number;
  readonly pinsLost: number;
  readonly bytesToCopy: number;
  readonly notes: readonly string[];
}

export function WhatIf({ members }: { members: readonly MemberRow[] }): VNode {
  const [lost, setLost] = useState<readonly string[]>([]);
  const url = lost.length === 0 ? null : urlOf(['v1', 'what-if'], { lose: lost.join() });
  const outcome = useLive<Outcome>(url, 30_000);
  const zones = Map.groupBy(members, ({ zone }) => zone);
  const toggle = (name: string): void =>
    setLost(lost.includes(name) ? lost.filter((one) => one !== name) : [...lost, name]);
  const zoneButtons = [...zones].map(([zone, inZone]) => (
    <button key={zone} type="button" onClick={() => setLost(inZone.map(({ name }) => name))}>
      Zone {zone}
    </button>
  ));
  return (
    <Card title="What if these were lost?" aside={zones.size > 1 && zoneButtons}>
      <div class="choices">
        {members.map(({ name }) => (
          <label key={name}>
            <input type="checkbox" checked={lost.includes(name)} onChange={() => toggle(name)} />
            {name}
          </label>
        ))}
      </div>
      {url === null ? (
        <Empty>
          Choose members to run the election and placement rules without them. Nothing is changed.
        </Empty>
      ) : (
        <Loaded live={outcome}>
          {({ quorum, leader, pinsBelowMin, pinsLost, bytesToCopy, notes }) => (
            <Facts
              of={{
                Quorum: <Badge tone={quorum ? 'good' : 'bad'}>{quorum ? 'kept' : 'lost'}</Badge>,
                Leader: leader ?? 'none',
                'Pins below minimum': count(pinsBelowMin),
                'Pins lost': <Badge tone={pinsLost > 0 ? 'bad' : 'good'}>{count(pinsLost)}</Badge>,
                'Repairs copy': size(bytesToCopy),
                ...(notes.length > 0 && { Notes: notes.join('; ') }),
              }}
            />
          )}
        </Loaded>
      )}
    </Card>
  );
}
