/** What becomes of a network that can't be used. Nothing is sent. */
import { expect, test, vi } from 'vitest';
import { createMulticast } from '#cluster/mesh/multicast.ts';

test('a network card without multicast DNS is reported at each try, and stops nothing', async () => {
  const failures: string[] = [];
  const multicast = createMulticast({
    onPacket: () => undefined,
    onFailure: (text) => failures.push(text),
  });
  // Of documentation, and so of no machine.
  const address = '192.0.2.1';
  const nowhere = { address, family: 'IPv4', netmask: '', mac: '', internal: false } as const;
  const look = (): void => multicast.look({ eth9: [{ ...nowhere, cidr: null }] });
  const told = 'mDNS does not work on 192.0.2.1';
  look();
  await vi.waitFor(() => expect(failures).toEqual([told]), 30_000);
  look();
  await vi.waitFor(() => expect(failures).toEqual([told, told]), 30_000);
  multicast.look({});
  multicast.close();
});
