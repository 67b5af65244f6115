/** Loads OpenTelemetry and turns tracing on, but only if a collector is configured. */
import type { Config } from '../config/config.ts';
import { setTracer } from './tracing.ts';

/** Returns the function that stops tracing. */
export async function startTracing(
  { tracing, nodeId }: Pick<Config, 'tracing' | 'nodeId'>,
  onFailure: (text: string, error: unknown) => void,
): Promise<() => Promise<void>> {
  const { endpoint, sampleRatio } = tracing;
  if (endpoint === null) return async () => undefined;
  const { createOtlpTracer } = await import('./otlp-tracer.ts');
  const started = createOtlpTracer({ endpoint, sampleRatio, nodeId, onFailure });
  setTracer(started);
  return () => {
    setTracer(null);
    return started.stop();
  };
}
