/**
 * Detects inbound connections that fail the handshake, as they do with another network key. The
 * dialler sees its own failure; this informs the listener. A connection that sent nothing, such as
 * a TCP probe, is ignored.
 */

/** The fields of a libp2p connection that this file uses. */
interface Incoming {
  readonly direction: string;
  readonly remoteAddr: { toString(): string };
  addEventListener(type: 'close', listener: () => void, options?: { once?: boolean }): void;
}

export interface HandshakeWatch {
  /** Both sides have sent what the network's protector begins with. */
  began(connection: Incoming): void;
  /** The other side has proved its key. */
  passed(connection: object): void;
}

export function createHandshakeWatch(onFailed: (address: string) => void): HandshakeWatch {
  const through = new WeakSet<object>();
  return {
    began: (connection) => {
      if (connection.direction !== 'inbound') return;
      const address = connection.remoteAddr.toString();
      const closed = (): void => {
        if (!through.has(connection)) onFailed(address);
      };
      connection.addEventListener('close', closed, { once: true });
    },
    passed: (connection) => {
      through.add(connection);
    },
  };
}
