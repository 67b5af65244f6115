/** `main.ts SCENARIO FOLDER` runs a scenario. It must run in a new network and PID namespace. */
import { later, outages } from './announcing.ts';
import { localKubo, privateKubo } from './confinement.ts';
import { fetching } from './fetching.ts';
import { enterOwnNetwork } from './kubos.ts';
import { largeDht } from './large-dht.ts';
import { serviceByHttp, serviceByWebSocket } from './pinning-service.ts';
import { privacy } from './privacy.ts';
import { slowLink } from './slow-link.ts';
import { upgradeAsPublic, upgradeOwnKubos, upgradeToPrivate } from './upgrading.ts';

const scenarios = {
  privacy,
  later,
  outages,
  fetching,
  slowLink,
  privateKubo,
  localKubo,
  largeDht,
  serviceByWebSocket,
  serviceByHttp,
  upgradeToPrivate,
  upgradeAsPublic,
  upgradeOwnKubos,
};
export type Scenario = keyof typeof scenarios;

const [name, dir = ''] = process.argv.slice(2);
await enterOwnNetwork();
await scenarios[name as Scenario](dir);
// All that it has started ends with the namespace.
process.exit(0);
