/** Records spans with OpenTelemetry and exports them in batches over OTLP/HTTP. */
import { AsyncLocalStorage } from 'node:async_hooks';
import {
  type Context,
  type Span as OtelSpan,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { resourceFromAttributes } from '@opentelemetry/resources';
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { proxyEnvFor } from '#base/system/http-client.ts';
import { bareHostOf } from '#base/system/loopback.ts';
import { version } from '#base/system/version.ts';
import { tracesVariable } from '../config/otel-variables.ts';
import type { Tracer } from './tracing.ts';

/** A collector that is down delays the agent's stop by at most this. */
const exportMsMax = 2000;

export interface OtlpOptions {
  readonly endpoint: string;
  readonly sampleRatio: number;
  readonly nodeId: string;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** The caller's trace from a W3C `traceparent` header. A malformed one starts a new trace. */
function callerOf(traceparent: unknown): Context {
  const [, traceId, spanId = '', flags = ''] =
    /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/.exec(String(traceparent)) ?? [];
  if (traceId === undefined) return ROOT_CONTEXT;
  const traceFlags = Number.parseInt(flags, 16);
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags, isRemote: true });
}

export function createOtlpTracer(options: OtlpOptions): Tracer {
  const url = new URL(options.endpoint);
  // This variable is the whole URL. Every other source gives a base.
  if (options.endpoint !== process.env[tracesVariable]?.trim())
    url.pathname = url.pathname.replace(/(\/v1\/traces)?\/?$/, '/v1/traces');
  const httpAgentOptions = { keepAlive: true, proxyEnv: proxyEnvFor(bareHostOf(url)) };
  const otlp = new OTLPTraceExporter({
    url: url.href,
    timeoutMillis: exportMsMax,
    httpAgentOptions,
  });
  const exporter: Pick<typeof otlp, 'export' | 'shutdown'> = {
    export: (spans, done) =>
      otlp.export(spans, (result) => {
        if (result.error) options.onFailure('traces were not exported', result.error);
        done(result);
      }),
    shutdown: () => otlp.shutdown(),
  };
  const provider = new TracerProvider({
    resource: resourceFromAttributes({
      'service.name': 'bellwether',
      'service.version': version,
      'service.instance.id': options.nodeId,
    }),
    sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(options.sampleRatio) }),
    spanProcessors: [new BatchSpanProcessor({ exporter })],
  });
  const tracer = provider.getTracer('bellwether', version);
  /** Timers inherit the store and may outlive their span, so an ended span is no parent. */
  const current = new AsyncLocalStorage<{ span: OtelSpan | null }>();

  return {
    start: (name, { attributes, request, startMs }) => {
      const outer = current.getStore()?.span;
      const inner = outer ? trace.setSpan(ROOT_CONTEXT, outer) : ROOT_CONTEXT;
      const kind = request ? SpanKind.SERVER : SpanKind.INTERNAL;
      const how = { attributes, kind, ...(startMs && { startTime: new Date(startMs) }) };
      const span = tracer.startSpan(name, how, request ? callerOf(request.traceparent) : inner);
      const store: { span: OtelSpan | null } = { span };
      return {
        within: (work) => current.run(store, work),
        end: ({ attributes: more = {}, error }) => {
          store.span = null;
          if (error) span.setStatus({ code: SpanStatusCode.ERROR, message: error });
          span.setAttributes(more).end();
        },
      };
    },
    // A failed export has been reported above.
    stop: () => provider.shutdown().catch(() => undefined),
  };
}
