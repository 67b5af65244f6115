/** The child's side of child-service.ts: it answers calls, and exits when its parent is gone. */
import { asAgentError, type ErrorCode } from '../base/error.ts';

export type Functions<F> = { [Name in keyof F]: (...args: never[]) => unknown };

export interface Call {
  readonly id: number;
  readonly method: string;
  readonly args: readonly unknown[];
}

export interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

/** What the parent gave as `input`. */
export const parentInput = <T>(): T => JSON.parse(process.argv[2] ?? 'null') as T;

export function serveParent<F extends Functions<F>>(functions: F, beforeExit?: () => void): void {
  const send = (reply: Reply): unknown => process.send?.(reply, () => undefined);
  process.on('message', async ({ id, method, args }: Call) => {
    try {
      send({ id, value: await functions[method as keyof F](...(args as never[])) });
    } catch (thrown) {
      const { code, message } = asAgentError(thrown);
      send({ id, error: { code, message } });
    }
  });
  // Ctrl-C and systemd signal the whole group. The parent decides when this process ends.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => undefined);
  const exit = (): void => {
    beforeExit?.();
    process.exit(0);
  };
  process.on('disconnect', exit);
  if (!process.connected) exit();
}
