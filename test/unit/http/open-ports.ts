/** Status ports of fake agents, closed after each test of the file that asks for them. */
import { afterEach } from 'vitest';
import { createStatusPort, type StatusPort } from '../../../src/http/server.ts';
import { createFakeAgent } from './fake-agent.ts';

export function openPorts() {
  const open: StatusPort[] = [];
  afterEach(async () => {
    for (const port of open.splice(0)) await port.close();
  });
  return () => {
    const agent = createFakeAgent();
    const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
    const port = createStatusPort(agent, options);
    open.push(port);
    return { agent, port };
  };
}
