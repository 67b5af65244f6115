/**
 * Re-exports undici as a separate module, so that the bundle loads it only on the first request.
 */
export { Agent as HttpAgent, request } from 'undici';
