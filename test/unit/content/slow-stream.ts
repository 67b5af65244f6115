/** A connection that takes what is sent slowly, or not at all. */
import type { Libp2p } from '@libp2p/interface';

/** A stream of which the connection takes something only when the test says so. */
export class SlowStream extends EventTarget {
  writeBufferLength = 0;
  blocks = 0;
  state = 'open';
  send(data: Uint8Array): boolean {
    this.writeBufferLength += data.length;
    if (data.length === 1000) this.blocks += 1;
    return false;
  }
  take(bytes: number): void {
    this.writeBufferLength = Math.max(0, this.writeBufferLength - bytes);
    this.dispatchEvent(new Event(this.writeBufferLength === 0 ? 'idle' : 'drain'));
  }
  async onDrain(): Promise<void> {}
  async closeRead(): Promise<void> {}
  async close(): Promise<void> {
    this.state = 'closed';
  }
  abort(): void {
    this.state = 'aborted';
  }
}

/** A host whose every connection is this one, or a new one each time. */
export const dialling = (stream: SlowStream | (() => SlowStream)) =>
  ({
    dialProtocol: async () => (typeof stream === 'function' ? stream() : stream),
  }) as unknown as Pick<Libp2p, 'dialProtocol'>;
