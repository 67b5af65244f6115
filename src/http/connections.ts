/**
 * What goes wrong before a route is asked, told like everything else: bytes that are no request, a
 * path that can't be read, a body that doesn't come to its end. And a caller that has closed its
 * own side after asking (`printf ... | nc`) still gets its answer.
 */
import { maxHeaderSize, type Server, STATUS_CODES } from 'node:http';
import { Socket } from 'node:net';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { AgentError } from '../base/error.ts';
import { problemAnswer, problemOf, sendProblem } from './problem.ts';

/** A JSON body must be whole by then; streams take as long as they take. */
const bodyMsMax = 60_000;
/** An upload of which nothing comes for so long is over. */
const streamSilentMsMax = 3_600_000;

function refusalOf(error: Error & { readonly code?: string }): AgentError {
  const { code, message } = error;
  if (code === 'HPE_HEADER_OVERFLOW')
    return new AgentError('too-large', `path and headers hold at most ${maxHeaderSize} bytes`);
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return new AgentError('bad-request', 'the head of the request did not come to its end');
  return new AgentError('bad-request', `this is no HTTP request: ${message}`);
}

/** Answers bytes that HTTP can't read, and ends the connection. */
export function refuseBytes(error: Error & { readonly code?: string }, socket: Socket): void {
  // An answer that is under way, or still to come, is another request's: it must not get this one.
  const answering = Reflect.get(socket, '_httpMessage') ?? null;
  if (error.code === 'ECONNRESET' || !socket.writable || answering !== null) {
    socket.destroy();
    return;
  }
  const problem = problemOf(refusalOf(error));
  const { headers, body } = problemAnswer(problem);
  const length = String(Buffer.byteLength(body));
  const all = { ...headers, 'content-length': length, connection: 'close' };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  const start = `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}\r\n${lines.join('')}`;
  socket.end(`${start}\r\n${body}`, () => socket.destroy());
}

/** What Node's own server would do in its own way, or not at all. */
export function answerEverybody(server: Server): void {
  // It has no type: without it, who closes its side before a slow answer is there gets none.
  Object.assign(server, { httpAllowHalfOpen: true });
  // Whoever expects more than `100-continue` is answered as if it did not.
  server.on('checkExpectation', (request, reply) => server.emit('request', request, reply));
}

/** Ends a request whose body drips; `streams`: it may take its time until it is answered. */
export function limitBody(request: FastifyRequest, reply: FastifyReply, streams: boolean): void {
  const { raw } = request;
  const { 'content-length': length, 'transfer-encoding': encoding } = raw.headers;
  if (length === undefined && encoding === undefined) return;
  const timer = setTimeout(() => {
    // An answer that is under way ends first, as one that sends events until the caller goes.
    if (raw.complete || (!reply.sent && (streams || reply.raw.headersSent))) return;
    if (reply.sent) raw.destroy();
    else {
      const text = `the body was not whole after ${bodyMsMax / 1000} s`;
      sendProblem(
        reply.header('connection', 'close'),
        problemOf(new AgentError('bad-request', text)),
      );
    }
  }, bodyMsMax);
  timer.unref();
  raw.once('close', () => clearTimeout(timer));
  // What is left of a refused upload is read so much longer, for who sends all before it listens.
  reply.raw.once('finish', () => timer.refresh());
  // While an upload runs nothing is deleted here, so one that stands still has to end some time.
  if (streams && raw.socket instanceof Socket) raw.socket.setTimeout(streamSilentMsMax);
}

const pipelinedMax = 10_000;
/** Connections that have sent a write, and how many of their requests wait. */
const writers = new WeakMap<object, { waiting: number }>();

/**
 * Calls `next` when a request may run. Node runs pipelined requests concurrently, so a request could
 * overtake a write that was sent before it on the same connection (RFC 9112, section 9.3.2).
 */
export function inRequestOrder(
  request: FastifyRequest,
  reply: FastifyReply,
  isWrite: boolean,
  next: () => void,
): void {
  const queue = writers.get(request.socket);
  if (queue === undefined && isWrite) writers.set(request.socket, { waiting: 0 });
  // A response gets its socket when all earlier ones have been sent.
  if (queue === undefined || reply.raw.socket !== null) {
    next();
    return;
  }
  if (queue.waiting >= pipelinedMax)
    throw new AgentError('overloaded', `more than ${pipelinedMax} pipelined requests`);
  queue.waiting += 1;
  reply.raw.once('socket', () => {
    queue.waiting -= 1;
    setImmediate(next);
  });
}
