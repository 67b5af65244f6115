/** Connects a managed Lotus to those of the other members. */
import { z } from 'zod';
import { chainAddressCharactersMax, chainAddressesMax } from '#base/wire/fleet/chain-report.ts';
import { isOnThisMachine } from '#daemons/kubo/kubo-network.ts';
import { type LotusRpc, resultOf } from '#daemons/lotus/lotus-rpc.ts';
import type { LinkPlan } from './rules/links.ts';

const listenSchema = z.object({ ID: z.string(), Addrs: z.array(z.string()).nullable() });

/** Loopback comes last, for members that share a machine. */
export async function readAddresses(rpc: LotusRpc): Promise<string[]> {
  const listen = resultOf(await rpc.ask('Filecoin.NetAddrsListen', [], listenSchema));
  return (listen?.Addrs ?? [])
    .filter((address) => /\/(tcp\/\d+|quic-v1)$/.test(address))
    .sort((a, b) => Number(isOnThisMachine(a)) - Number(isOnThisMachine(b)))
    .map((address) => `${address}/p2p/${listen?.ID}`)
    .filter((address) => address.length <= chainAddressCharactersMax)
    .slice(0, chainAddressesMax);
}

const idIn = (addresses: readonly string[]): string | undefined => addresses[0]?.split('/p2p/')[1];

/** Lotus does not prune the connections that are dialled here. */
export async function changeLinks(rpc: LotusRpc, { leave, dial }: LinkPlan): Promise<void> {
  for (const { addresses } of leave)
    await rpc.ask('Filecoin.NetDisconnect', [idIn(addresses)], z.unknown());
  const dials = dial.map(async ({ addresses }) => {
    const ID = idIn(addresses);
    const Addrs = addresses.map((address) => address.split('/p2p/')[0]);
    await rpc.ask('Filecoin.NetProtectAdd', [[ID]], z.unknown());
    await rpc.ask('Filecoin.NetConnect', [{ ID, Addrs }], z.unknown());
  });
  await Promise.all(dials);
}
