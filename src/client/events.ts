/** Follows an agent's server-sent events, and resumes the stream where it broke off. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Download } from './api.ts';
import { ClientError } from './error.ts';
import { mayPass } from './failure-rules.ts';
import type { AgentEvent } from './generated/types.ts';

const reopenMs = 200;

/** The fields of each frame. An agent ends lines with LF, and sends `data` in one line. */
async function* framesOf(body: AsyncIterable<Uint8Array>) {
  const decoder = new TextDecoder();
  let unfinished = '';
  for await (const chunk of body) {
    const frames = (unfinished + decoder.decode(chunk, { stream: true })).split('\n\n');
    unfinished = frames.pop() ?? '';
    for (const frame of frames) {
      const field = (name: string): string | undefined =>
        frame
          .split('\n')
          .find((line) => line.startsWith(`${name}: `))
          ?.slice(name.length + 2);
      yield { id: field('id'), data: field('data') };
    }
  }
}

/** `open` starts a stream after the given event, and throws if it cannot. */
export async function* followEvents(
  open: (after: number | undefined) => Promise<Download>,
  from: number | undefined,
): AsyncGenerator<AgentEvent> {
  for (let after = from; ; await wait(reopenMs)) {
    const { body } = await open(after);
    try {
      for await (const { id, data } of framesOf(body)) {
        if (id !== undefined) after = Number(id);
        if (data !== undefined) yield JSON.parse(data);
      }
    } catch (thrown) {
      if (!(thrown instanceof ClientError && mayPass(thrown))) throw thrown;
    }
  }
}
