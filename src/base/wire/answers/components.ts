/**
 * The named schemas of the answers. Each export becomes a component of /openapi.json and a type of
 * the client. Routes name them as text, so an agent builds them only when it is asked for that
 * document. The compiler checks each handler's result against its schema.
 */

export * from './adoption.ts';
export * from './backups.ts';
export * from './cluster.ts';
export * from './compat.ts';
export * from './content.ts';
export * from './daemons.ts';
export * from './errors.ts';
export * from './events.ts';
export * from './identity.ts';
export * from './locks.ts';
export * from './monitoring.ts';
export * from './names.ts';
export * from './operations.ts';
export * from './search.ts';
export * from './shares.ts';
export * from './status.ts';
export * from './stores.ts';
