/** Limits the connections of one visitor. */
import { BlockList, isIPv6, type Socket } from 'node:net';
import { visitorOf } from './visitors.ts';

const connectionsPerVisitorMax = 128;

/** Returns the listener for new connections. A proxy carries many visitors, and has no limit. */
export function limitConnections(proxies: readonly string[]): (socket: Socket) => void {
  const exempt = new BlockList();
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  for (const [address = '', bits] of proxies.map((proxy) => proxy.split('/')))
    exempt.addSubnet(address, Number(bits ?? (isIPv6(address) ? 128 : 32)), familyOf(address));
  const counts = new Map<string, number>();
  return (socket) => {
    const { remoteAddress: address = '' } = socket;
    if (exempt.check(address, familyOf(address))) return;
    const visitor = visitorOf(address);
    const count = counts.get(visitor) ?? 0;
    if (count >= connectionsPerVisitorMax) return void socket.destroy();
    counts.set(visitor, count + 1);
    socket.once('close', () => {
      const left = (counts.get(visitor) ?? 1) - 1;
      if (left === 0) counts.delete(visitor);
      else counts.set(visitor, left);
    });
  };
}
