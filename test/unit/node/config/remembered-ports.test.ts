/** Ports that were given as flags apply until another source gives one. */
import { expect, test } from 'vitest';
import { checkConfig } from '../../../../src/node/config/config.ts';
import { rememberPorts } from '../../../../src/node/config/remembered-ports.ts';
import { scratchHome } from '../../cli/command-line.ts';

test('they come after flags and variables, and port 0 forgets one', () => {
  const { home: data } = scratchHome();
  const ports = (flags = {}, env = {}) => {
    const { httpPort, meshPort, mcp } = checkConfig({ file: null, env, flags: { data, ...flags } });
    return [httpPort, meshPort, mcp.port];
  };
  rememberPorts(data, { httpPort: '9100', meshPort: '4200' });
  rememberPorts(data, { mcpPort: '9000' });
  expect(ports()).toEqual([9100, 4200, 9000]);
  expect(ports({ httpPort: '1' }, { BELLWETHER_MESH_PORT: '2' })).toEqual([1, 2, 9000]);
  rememberPorts(data, { httpPort: '0' });
  expect(ports()).toEqual([9099, 4200, 9000]);
});
