/** Ports and tags that were given as flags apply until another source gives one. */
import { expect, test } from 'vitest';
import { checkConfig, loadConfig } from '#cluster/config/config.ts';
import { rememberFlags } from '#cluster/config/remembered-flags.ts';
import { scratchHome } from '../../cli/command-line.ts';

function start(data: string, flags: Record<string, unknown>, env = {}): void {
  rememberFlags(loadConfig({ file: null, env, flags: { data, role: 'master', ...flags } }), flags);
}

test('tags stay until others are given, and an empty flag forgets them', () => {
  const { home: data } = scratchHome();
  const tags = (flags = {}, env = {}) =>
    checkConfig({ file: null, env, flags: { data, ...flags } }).tags;
  start(data, { tag: ['disk=ssd', 'rack=a'] });
  start(data, {});
  expect(tags()).toEqual({ disk: 'ssd', rack: 'a' });
  expect(tags({}, { BELLWETHER_TAGS: 'rack=b' })).toEqual({ rack: 'b' });
  // A service's unit has all tags in one flag.
  expect(tags({ tag: ['a=1,b=2'] })).toEqual({ a: '1', b: '2' });
  expect(tags({ tag: [''] })).toEqual({});
  start(data, { tag: [''] });
  expect(tags()).toEqual({});
});

test('ports come after flags and variables, and port 0 forgets one', () => {
  const { home: data } = scratchHome();
  const ports = (flags = {}, env = {}) => {
    const { httpPort, meshPort, mcp } = checkConfig({ file: null, env, flags: { data, ...flags } });
    return [httpPort, meshPort, mcp.port];
  };
  start(data, { httpPort: '9100', meshPort: '4200' });
  start(data, { mcpPort: '9000' });
  expect(ports()).toEqual([9100, 4200, 9000]);
  expect(ports({ httpPort: '1' }, { BELLWETHER_MESH_PORT: '2' })).toEqual([1, 2, 9000]);
  start(data, { httpPort: '0' });
  expect(ports()).toEqual([9099, 4200, 9000]);
});

test("the gateway's port and domain are remembered until they are turned off", () => {
  const { home: data } = scratchHome();
  const gatewayOf = (flags = {}, env = {}) => {
    const { port, domain } = checkConfig({ file: null, env, flags: { data, ...flags } }).gateway;
    return [port, domain];
  };
  start(data, { gatewayPort: '8080', gatewayDomain: 'example.org' });
  start(data, { httpPort: '9100' });
  expect(gatewayOf()).toEqual([8080, 'example.org']);
  expect(gatewayOf({}, { BELLWETHER_GATEWAY_PORT: '81' })).toEqual([81, 'example.org']);
  const off = { gatewayPort: 'none', gatewayDomain: '' };
  expect(gatewayOf(off)).toEqual([null, null]);
  start(data, off);
  expect(gatewayOf()).toEqual([null, null]);
});

test("the gateway's host is remembered with its port, and forgotten with it", () => {
  const { home: data } = scratchHome();
  const hostOf = (env = {}) => checkConfig({ file: null, env, flags: { data } }).gateway.host;
  start(data, { gatewayPort: '8080' }, { BELLWETHER_GATEWAY_HOST: '127.0.0.1' });
  start(data, {});
  start(data, { gatewayPort: '8081' });
  expect(hostOf()).toBe('127.0.0.1');
  expect(hostOf({ BELLWETHER_GATEWAY_HOST: '::1' })).toBe('::1');
  start(data, { gatewayPort: 'none' });
  start(data, { gatewayPort: '8080' });
  expect(hostOf()).toBe('0.0.0.0');
});
