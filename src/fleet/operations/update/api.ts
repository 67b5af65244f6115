/** The agent's part in an automatic update, as the HTTP API sees it. */
import type { Answer } from '#base/wire/answers/answer.ts';
import type { UpdateOutcome } from './state.ts';

export interface UpdateStatus {
  readonly version: string;
  /** null: the program was installed by hand. */
  readonly release: string | null;
  /** The member whose turn it is. */
  readonly updating: string | null;
  /** The latest releases that members have tried, newest first. */
  readonly releases: readonly {
    readonly id: string;
    readonly version: string;
    readonly state: 'accepted' | 'rejected';
    readonly node: string;
    readonly at: string;
    readonly detail: string;
  }[];
  /** This node's last update. */
  readonly last: {
    readonly id: string;
    readonly version: string;
    readonly result: UpdateOutcome['result'];
    readonly detail: string;
  } | null;
}

export interface UpdateRequest {
  readonly release: string;
  /** Only reports what stands in the way. */
  readonly dryRun: boolean;
  /** Goes on in a paused cluster, and when the stop is unsafe. */
  readonly force: boolean;
  /** Goes on in a cluster of two voters. */
  readonly allowDowntime: boolean;
}

export interface Updates {
  status(): Promise<UpdateStatus>;
  /** Takes the turn and restarts into the staged release, or returns the reasons against it. */
  begin(request: UpdateRequest): Promise<Answer<'SafeToStop'>['reasons']>;
  /** Lets a rejected release be tried again. */
  retry(release: string): Promise<void>;
  /** Records that a release could not be fetched or installed. */
  failed(detail: string): void;
}

/** What the process that runs the agent does for an update. */
export interface UpdateHooks {
  /** Throws if the agent could not start again, as with a configuration that has become invalid. */
  check(): Promise<unknown>;
  /** Stops the agent, and runs the trial in its place. */
  restart(): void;
}
