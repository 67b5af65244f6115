/** The network around this process, as a test wants it. */
import net, { type NetConnectOpts, type Socket } from 'node:net';
import os from 'node:os';
import { vi } from 'vitest';

/** The machine has these cards, with IPv4 addresses like 10.0.0.5/24, until `mockRestore`. */
export function onCards(cards: Readonly<Record<string, readonly string[]>>) {
  const card = { family: 'IPv4', netmask: '', mac: '', internal: false } as const;
  const infoOf = (cidr: string) => ({ ...card, address: cidr.replace(/\/.*/, ''), cidr });
  const all = Object.entries(cards).map(([name, cidrs]) => [name, cidrs.map(infoOf)]);
  return vi.spyOn(os, 'networkInterfaces').mockReturnValue(Object.fromEntries(all));
}

/** One network card and no loopback, until `mockRestore`. */
export const onCard = (...addresses: readonly string[]) =>
  onCards({ eth0: addresses.map((address) => `${address}/24`) });

/** Nothing ever comes back. Whoever connects with a limit of its own reaches that at once. */
function connectInVain(options: NetConnectOpts): Socket {
  const socket = new net.Socket();
  if (options.timeout !== undefined) setImmediate(() => socket.emit('timeout'));
  return socket;
}

/** The next request to connect is lost. */
export const loseNextConnect = () =>
  vi.spyOn(net, 'connect').mockImplementationOnce(connectInVain as typeof net.connect);

/** Nothing comes back from 5.9.0.x, until `mockRestore`. */
export function silentNetwork() {
  const real = net.connect as (options: NetConnectOpts) => Socket;
  const connect = (options: NetConnectOpts): Socket => {
    const silent = 'host' in options && options.host?.startsWith('5.9.0.') === true;
    return silent ? connectInVain(options) : real(options);
  };
  return vi.spyOn(net, 'connect').mockImplementation(connect as typeof net.connect);
}

export const silentAddresses = [1, 2, 3, 4].map((host) => `/ip4/5.9.0.${host}/tcp/4101`);
