/** Exchanges IPNS records with this machine's kubo, and asks the gateways and the DHT for them. */

import { resolveTxt } from 'node:dns/promises';
import { Readable } from 'node:stream';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { NetworkService } from '#content/transfer/network/network-service.ts';
import { type Ask, type Endpoint, withClient } from '#daemons/daemon-client.ts';
import { runningKubo } from '../../pins/running-kubo.ts';
import type { NameDeps } from '../api.ts';
import { recordBytesMax, recordFromGateway } from './gateway-record.ts';

/** kubo waits for the DHT in both directions. */
const askMsMax: Ms = 45_000;

export interface Sources {
  /** One answer from each source. None of them is trusted. */
  records(id: string): Promise<Uint8Array>[];
  txt(host: string): Promise<string[][]>;
}

const deadlineOf = (stop: AbortSignal): AbortSignal =>
  AbortSignal.any([stop, AbortSignal.timeout(askMsMax)]);

function ask(endpoint: Endpoint, asked: Omit<Ask, 'signal'>, stop: AbortSignal) {
  const signal = deadlineOf(stop);
  return withClient(endpoint, (client) =>
    client.bytes({ ...asked, bytesMax: recordBytesMax, signal }),
  );
}

/** kubo stores the record, and publishes it if it has peers. */
export async function putRecord(kubo: Endpoint, id: string, record: Uint8Array, stop: AbortSignal) {
  const query = { arg: id, 'allow-offline': true };
  const upload = Readable.from([record]);
  await ask(kubo, { method: 'POST', path: '/api/v0/name/put', query, upload }, stop);
}

export function createIpnsSources(
  deps: Pick<NameDeps, 'daemons'>,
  gateways: readonly string[],
  stop: AbortSignal,
  dht: NetworkService | null = null,
): Sources {
  return {
    txt: resolveTxt,
    records: (id) => {
      const kubo = runningKubo(deps);
      if (kubo === null && gateways.length === 0 && dht === null)
        throw new AgentError(
          'unavailable',
          'this node can get no IPNS record: it has neither a running kubo nor content.gateways, ' +
            'and ipfsNetwork.fetch is off',
        );
      const asked = { method: 'POST', path: '/api/v0/name/get', query: { arg: id } } as const;
      const fromKubo = kubo === null ? [] : [ask(kubo, asked, stop)];
      return [
        ...fromKubo,
        ...(dht === null ? [] : [dht.callWith({ signal: stop }, 'resolve', id)]),
        ...gateways.map((base) => recordFromGateway(base, id, deadlineOf(stop))),
      ];
    },
  };
}
