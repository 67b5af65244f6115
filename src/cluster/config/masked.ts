/** Masks the secrets in configuration values before they are shown. */
import { mask } from '#base/secrets.ts';

/** The path of a daemon's own setting whose name suggests a secret. */
const daemonSecret =
  /^daemons\.\w+\.settings\..*(secret|token|passw|key|auth|credential|header|api_?info)/i;

function maskedText(path: string, text: string): string {
  if (daemonSecret.test(path)) return mask;
  // A receiver's path is often its secret.
  if (/^alerts\.receivers(\.\d+)?(\.url)?$/.test(path)) {
    const url = URL.parse(text);
    return url?.host ? `${url.protocol}//${url.host}/${mask}` : mask;
  }
  if (!text.includes('://')) return text;
  // A password may have characters that make the URL invalid, so all before the last @ goes.
  return text.replace(/\/\/.*@/s, `//${mask}@`).replace(/\?.*/s, `?${mask}`);
}

/** A copy of the value at this dotted path, which may be invalid. The empty path is the root. */
export function masked(path: string, value: unknown): unknown {
  if (typeof value === 'string') return maskedText(path, value);
  if (typeof value !== 'object' || value === null) return value;
  const below = (name: string | number, inner: unknown): unknown =>
    masked(path === '' ? `${name}` : `${path}.${name}`, inner);
  if (Array.isArray(value)) return value.map((item, at) => below(at, item));
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, below(name, inner)]),
  );
}
