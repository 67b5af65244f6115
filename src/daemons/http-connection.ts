/** The HTTP client library for daemon APIs, loaded only on nodes that have a daemon. */
export { Agent as HttpAgent, request } from 'undici';
