/**
 * The process's traces. Without a collector these functions do nothing, and OpenTelemetry is not
 * loaded. Like OpenTelemetry's own tracer, the state is global, so no module needs it passed in.
 */
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';

export type Attributes = Readonly<Record<string, string | number | boolean | undefined>>;

export interface Span {
  /** Spans that `work` starts become children of this one. */
  within<T>(work: () => T): T;
  /** An error marks the span as failed. */
  end(outcome: { readonly attributes?: Attributes; readonly error?: string | null }): void;
}

export interface SpanOptions {
  readonly attributes: Attributes;
  /** Marks an incoming request, with its `traceparent` header. */
  readonly request?: { readonly traceparent: unknown };
  /** Wall time. @default now */
  readonly startMs?: Ms;
}

export interface Tracer {
  start(name: string, options: SpanOptions): Span;
  /** Sends the remaining spans. */
  stop(): Promise<void>;
}

let tracer: Tracer | null = null;

export const isTracing = (): boolean => tracer !== null;

/** Returns null while tracing is off. */
export const startSpan = (name: string, options: SpanOptions): Span | null =>
  tracer?.start(name, options) ?? null;

/** Runs `work` in a span. `attributesOf` describes its result. */
export function traced<T>(
  name: string,
  attributes: Attributes,
  work: () => Promise<T>,
  attributesOf: (result: T) => Attributes,
): Promise<T> {
  const span = startSpan(name, { attributes });
  if (span === null) return work();
  const running = span.within(work);
  running.then(
    (result) => span.end({ attributes: attributesOf(result) }),
    (thrown: unknown) => span.end({ error: errorText(thrown) }),
  );
  return running;
}

/** null turns tracing off. */
export function setTracer(next: Tracer | null): void {
  tracer = next;
}
