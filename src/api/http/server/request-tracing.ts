/** One span for each HTTP request. It names the route, and never the path, query or headers. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { isTracing, type Span, startSpan } from '#cluster/telemetry/tracing.ts';

const spans = new WeakMap<FastifyRequest, Span>();

/** Starts the request's span. It ends with the response, or when the client is gone. */
export function traceRequest(route: string, request: FastifyRequest, reply: FastifyReply): void {
  if (!isTracing()) return;
  const span = startSpan(`${request.method} ${route}`, {
    attributes: { 'http.request.method': request.method, 'http.route': route },
    request: { traceparent: request.headers.traceparent },
  });
  if (span === null) return;
  spans.set(request, span);
  reply.raw.once('close', () => {
    const status = reply.raw.headersSent ? reply.raw.statusCode : undefined;
    const error = (status ?? 0) >= 500 ? `HTTP status ${status}` : null;
    span.end({ attributes: { 'http.response.status_code': status }, error });
  });
}

/** Runs a handler, so that its writes belong to the request's trace. */
export function inRequestSpan<T>(request: FastifyRequest, handle: () => T): T {
  const span = spans.get(request);
  return span === undefined ? handle() : span.within(handle);
}
