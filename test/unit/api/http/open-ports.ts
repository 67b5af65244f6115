/**
 * Status ports of test agents, closed after each test of the file that asks for them. They serve
 * the tests of what routes answer, so reads need no token. fleet-reads.test.ts has the default.
 */
import { afterEach } from 'vitest';
import { createHttpServer, type HttpServer } from '#api/http/server/server.ts';
import { createTestAgent, type TestAgentOptions } from './test-agent.ts';

export function openPorts() {
  const open: HttpServer[] = [];
  afterEach(async () => {
    for (const port of open.splice(0)) await port.close();
  });
  return (given?: TestAgentOptions) => {
    const agent = createTestAgent(given);
    const options = { host: '127.0.0.1', port: 0, names: [], version: '0', onBug: () => undefined };
    const port = createHttpServer(agent, { ...options, readToken: 'auto' });
    open.push(port);
    return { agent, port };
  };
}
