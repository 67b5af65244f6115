/** Keeps a name's own domain and the gateway's subdomains from standing for two things. */

import { AgentError } from '../../base/error.ts';
import type { NameSettings } from '../../catalog/names.ts';
import type { Agent } from '../../http/agent.ts';
import { subdomainOf } from '../public/address.ts';
import { localRead } from './resolve.ts';

export interface AddressChange {
  readonly name: string;
  readonly before: NameSettings;
  readonly after: NameSettings;
  /** That of this node's public gateway, or null. */
  readonly gatewayDomain: string | null;
}

/** Throws `conflict` if the change gives the name an address that something else has. */
export async function checkAddresses(
  agent: Pick<Agent, 'query'>,
  { name, before, after, gatewayDomain }: AddressChange,
): Promise<void> {
  async function refuseIfOwned(id: string, host: string, as: string): Promise<void> {
    const { value: owner } = await agent.query('names.find', { id }, localRead);
    if (owner !== null && owner.name !== name)
      throw new AgentError('conflict', `${host} is the ${as} of the name ${owner.name}`);
  }
  if (after.public && !before.public && gatewayDomain !== null) {
    const host = `${name}.${gatewayDomain}`;
    await refuseIfOwned(host, host, 'domain');
  }
  const { domain } = after;
  if (domain === null || domain === before.domain) return;
  await refuseIfOwned(domain, domain, 'domain');
  const sub = subdomainOf(domain, gatewayDomain);
  if (sub?.space === 'name') return refuseIfOwned(sub.id, domain, 'address');
  if (sub !== null || domain === gatewayDomain)
    throw new AgentError('conflict', `${domain} is an address of the public gateway itself`);
}
