/** The cluster of the suites in this folder. Each node has a public gateway and the compatible APIs. */
import { createCluster, freePorts } from '../cluster.ts';

export const names = ['master-1', 'worker-1'];
const ports = await freePorts(3 * names.length);
export const gatewayPorts = ports.slice(0, names.length);
export const kuboPorts = ports.slice(names.length, 2 * names.length);
export const clusterApiPorts = ports.slice(2 * names.length);

export const cluster = await createCluster({
  names,
  configOf: (name) => ({
    httpHosts: ['agent.example'],
    clusterApi: {
      port: clusterApiPorts[names.indexOf(name)],
      proxyPort: kuboPorts[names.indexOf(name)],
    },
    gateway: {
      port: gatewayPorts[names.indexOf(name)],
      host: '127.0.0.1',
      ...(name === 'master-1' && { domain: 'localhost' }),
    },
  }),
});
