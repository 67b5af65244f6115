/**
 * Connection-level handling before a route runs: malformed requests, bodies that never end,
 * half-closed clients (`printf ... | nc`) and pipelining. Errors are problem documents, as
 * everywhere.
 */
import { maxHeaderSize, type Server, STATUS_CODES } from 'node:http';
import { Socket } from 'node:net';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { AgentError } from '#base/error.ts';
import { problemAnswer, problemOf, sendProblem } from './problem.ts';

/** A JSON body must be whole by then; streams take as long as they take. */
const bodyMsMax = 60_000;
/** An upload that is idle for this long is aborted. */
const streamSilentMsMax = 3_600_000;

function refusalOf(error: Error & { readonly code?: string }): AgentError {
  const { code, message } = error;
  if (code === 'HPE_HEADER_OVERFLOW')
    return new AgentError('too-large', `path and headers hold at most ${maxHeaderSize} bytes`);
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return new AgentError('bad-request', 'the request headers did not arrive in time');
  return new AgentError('bad-request', `this is not an HTTP request: ${message}`);
}

/** Responds to bytes that are not valid HTTP, and closes the connection. */
export function refuseBytes(error: Error & { readonly code?: string }, socket: Socket): void {
  // A pending response belongs to an earlier request, which must not receive this error.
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

/** Overrides two defaults of Node's server that leave clients without a response. */
export function answerEverybody(server: Server): void {
  // Undocumented option: without it, a half-closed client gets no slow response.
  Object.assign(server, { httpAllowHalfOpen: true });
  // Unknown `Expect` values are ignored.
  server.on('checkExpectation', (request, reply) => server.emit('request', request, reply));
}

/** Aborts a request whose body arrives too slowly. An upload (`streams`) has no total limit. */
export function limitBody(request: FastifyRequest, reply: FastifyReply, streams: boolean): void {
  const { raw } = request;
  const { 'content-length': length, 'transfer-encoding': encoding } = raw.headers;
  if (length === undefined && encoding === undefined) return;
  if (streams) {
    timeBody(request, reply, true);
    return;
  }
  // Most bodies come in one packet with their headers, and need no timer.
  process.nextTick(() => {
    if (raw.readableLength !== Number(length)) timeBody(request, reply, false);
  });
}

function timeBody({ raw }: FastifyRequest, reply: FastifyReply, streams: boolean): void {
  const timer = setTimeout(() => {
    // A response in progress, such as an event stream, is left alone.
    if (raw.complete || (!reply.sent && (streams || reply.raw.headersSent))) return;
    if (reply.sent) raw.destroy();
    else {
      const text = `the body was incomplete after ${bodyMsMax / 1000} s`;
      sendProblem(
        reply.header('connection', 'close'),
        problemOf(new AgentError('bad-request', text)),
      );
    }
  }, bodyMsMax);
  timer.unref();
  raw.once('close', () => clearTimeout(timer));
  // The rest of a refused upload is read for this long again, for clients that send before they
  // read.
  reply.raw.once('finish', () => timer.refresh());
  // Garbage collection waits for running uploads, so a stalled one must end.
  const { socket } = raw;
  if (!streams || !(socket instanceof Socket)) return;
  socket.setTimeout(streamSilentMsMax);
  // The wait for the copies has its own limit.
  raw.once('end', () => reply.sent || socket.setTimeout(0));
}

const pipelinedMax = 10_000;
/** Connections that have sent a write, and how many of their requests wait. */
const writers = new WeakMap<object, { waiting: number }>();

/**
 * Calls `next` when a request may run. Node runs pipelined requests concurrently, so a request
 * could overtake a write that was sent before it on the same connection (RFC 9112, section 9.3.2).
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
