/**
 * The version of this build. The bundler defines `__BELLWETHER_VERSION__`; a run from source
 * reports a development version.
 */
declare const __BELLWETHER_VERSION__: string;

export const version: string =
  typeof __BELLWETHER_VERSION__ === 'string' ? __BELLWETHER_VERSION__ : '0.8.0-dev';
