import { AgentError } from '#base/error.ts';
import { serveParent } from '#base/system/child-server.ts';

const kept: Buffer[] = [];

const functions = {
  pid: () => process.pid,
  refuse: () => Promise.reject(new AgentError('bad-request', 'no')),
  spin: () => {
    for (;;);
  },
  hoard: () => {
    for (;;) kept.push(Buffer.alloc(1e6, 1));
  },
  growLater: () => void setImmediate(() => kept.push(Buffer.alloc(250e6, 1))),
};
export type Misbehaving = typeof functions;

serveParent(functions);
