/**
 * Finds a trace collector in OpenTelemetry's standard variables. They are often set for a whole
 * machine or namespace, so values that are meant for other programs are ignored and never refused.
 */
type Env = Readonly<Record<string, string | undefined>>;

export const tracesVariable = 'OTEL_EXPORTER_OTLP_TRACES_ENDPOINT';
const baseVariable = 'OTEL_EXPORTER_OTLP_ENDPOINT';

/** null unless the variables ask for traces over OTLP/HTTP. */
export function collectorIn(env: Env): { url: string; variable: string } | null {
  const word = (name: string): string => env[name]?.trim().toLowerCase() ?? '';
  const protocol =
    word('OTEL_EXPORTER_OTLP_TRACES_PROTOCOL') || word('OTEL_EXPORTER_OTLP_PROTOCOL');
  const exporters = word('OTEL_TRACES_EXPORTER') || 'otlp';
  if (word('OTEL_SDK_DISABLED') === 'true' || protocol === 'grpc' || !exporters.includes('otlp'))
    return null;
  const variable = word(tracesVariable) === '' ? baseVariable : tracesVariable;
  const url = env[variable]?.trim() ?? '';
  return /^https?:\/\//i.test(url) && URL.canParse(url) ? { url, variable } : null;
}
