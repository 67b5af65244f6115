/** A recovery counts the copies that the survivors have, whatever was allocated to them. */
import { expect, test } from 'vitest';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import { findLostPins } from '#fleet/operations/recovery/surviving-copies.ts';
import { pinStatus } from '../../../replication/fake-engine.ts';

test('only a whole copy on a survivor that lists it saves a pin', async () => {
  const allocated = { own: 'a', fetching: 'a', unbegun: 'b', spare: 'lost', unlisted: 'mute' };
  const cidOf = (name: string): string => `bafkreicid${name}`;
  const pins = Object.entries(allocated).map(([name, peer]) => ({
    cid: cidOf(name),
    name: '',
    allocation: { peers: ['lost', peer] },
  }));
  const own = [pinStatus(cidOf('own')), { ...pinStatus(cidOf('fetching')), state: 'fetching' }];
  async function request(peer: string): Promise<Uint8Array> {
    if (peer === 'mute') throw new Error('its store is down');
    return encodeNodeMessage({ pins: [pinStatus(cidOf('spare'))] });
  }
  const deps = {
    content: () => ({ ready: async () => undefined, engine: { pinsOf: async () => own } }),
    node: () => ({
      self: 'a',
      mesh: { request },
      directory: { nameOf: (peer: string) => peer },
      stores: { catalog: { query: async () => ({ value: { pins, next: null } }) } },
    }),
  };
  expect(await findLostPins(deps as never, ['a', 'mute', 'b'])).toEqual({
    pinsOnlyOnLost: { count: 3, first: ['fetching', 'unbegun', 'unlisted'].map(cidOf) },
    warnings: [expect.stringContaining('copies on mute could not be listed')],
  });
});
