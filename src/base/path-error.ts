/** The refusal of a path. It has its parts as fields, so that a caller can restate the path. */
import { AgentError } from './error.ts';

export interface RefusedPath {
  /** As the message shows it. A long one may be cut short. */
  readonly path: string;
  readonly why: string;
}

export class PathError extends AgentError {
  readonly refused: RefusedPath;
  constructor(refused: RefusedPath) {
    super('bad-request', `path ${JSON.stringify(refused.path)} ${refused.why}`);
    this.refused = refused;
  }
}
