/** The child's side of child-service.ts: it answers calls, and exits when its parent is gone. */
import type { Functions, Reply, Send } from './call-protocol.ts';
import { createCallServer } from './call-server.ts';

/** What the parent gave as `input`. */
export const parentInput = <T>(): T => JSON.parse(process.argv[2] ?? 'null') as T;

export function serveParent<F extends Functions<F>>(functions: F, beforeExit?: () => void): void {
  const send: Send<Reply> = (replies) => process.send?.(replies, () => undefined);
  process.on('message', createCallServer(functions, { send, batches: false }));
  // Ctrl-C and systemd signal the whole group. The parent decides when this process ends.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
  const exit = (): void => {
    beforeExit?.();
    process.exit(0);
  };
  process.on('disconnect', exit);
  if (!process.connected) exit();
}
