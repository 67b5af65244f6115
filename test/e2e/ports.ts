/**
 * Ports for nodes under test. A port stays unbound until its agent starts, and again while the agent
 * is down. To keep others from taking it meanwhile, ports come from below the kernel's ephemeral
 * range, and each test process has blocks of its own. A process owns a block by listening on the
 * block's first port, which also separates concurrent test runs on one machine.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

const firstPort = 20_000;
const endPort = 32_000;
const blockSize = 200;

/** Listens on a port without keeping the process alive. Returns null if the port is in use. */
async function tryListen(port: number): Promise<Server | null> {
  const server = createServer((socket) => socket.destroy());
  try {
    await once(server.listen(port, '127.0.0.1').unref(), 'listening');
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return null;
    throw error;
  }
}

async function* unusedPorts(): AsyncGenerator<number, void> {
  for (let block = firstPort; block < endPort; block += blockSize) {
    if ((await tryListen(block)) === null) continue;
    for (let port = block + 1; port < block + blockSize; port++) {
      const probe = await tryListen(port);
      if (probe === null) continue;
      await once(probe.close(), 'close');
      yield port;
    }
  }
}

const ports = unusedPorts();

/** Returns free ports. No port is returned twice, or to another running test process. */
export async function freePorts(count: number): Promise<number[]> {
  const found: number[] = [];
  while (found.length < count) {
    const next = await ports.next();
    if (next.done) throw new Error(`no free port between ${firstPort} and ${endPort}`);
    found.push(next.value);
  }
  return found;
}
