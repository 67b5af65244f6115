/** What a prediction starts from: the voters, the copies and the daemons that are seen to work. */
import type { CidText, PeerId } from '#base/brand.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { Configuration } from '../consensus/api.ts';

/** Two running voters between which log entries can't pass. */
export type Cut = readonly [PeerId, PeerId];

export interface Voter {
  readonly peerId: PeerId;
  readonly rank: number;
  /** Its role may lead. */
  readonly leads: boolean;
  /**
   * `counts`: it has stored entries lately, or has all of them. `settles`: it counts too, but has
   * just started or is late right now. `none`: it takes part in no decision.
   */
  readonly vote: 'counts' | 'settles' | 'none';
  /** An unfit voter leads only if no other can. */
  readonly isFit: boolean;
}

/** One pin, the current state of a name, or several pins with the same copies. */
export interface Holding {
  /** Set unless it stands for several pins. */
  readonly cid?: CidText;
  /** Set for a busy name, whose CID is soon outdated. */
  readonly name?: string;
  readonly pins: number;
  readonly min: number;
  /** The running members whose copy is verified, or whose position is recent. */
  readonly holders: readonly PeerId[];
}

/** A daemon that clients can use on any member that runs it. */
export interface Service {
  readonly peer: PeerId;
  readonly type: DaemonType;
  /** Only daemons of one network replace each other. null if it is unknown or there is only one. */
  readonly network: string | null;
  /** `returns`: it starts or catches up. */
  readonly state: 'serves' | 'returns' | 'down';
}

export interface Facts {
  readonly halves: Pick<Configuration, 'voters' | 'outgoing'>;
  readonly leader: PeerId | null;
  /** The voters of both halves. */
  readonly voters: readonly Voter[];
  readonly cuts: readonly Cut[];
  readonly holdings: readonly Holding[];
  readonly services: readonly Service[];
}

/** A question that concerns only copies or only daemons starts from these. */
export const noFacts: Facts = {
  halves: { voters: [], outgoing: null },
  leader: null,
  voters: [],
  cuts: [],
  holdings: [],
  services: [],
};

/** A whole machine, only its agent, or only one of its daemons. */
export type Part = 'machine' | 'agent' | DaemonType;

export interface Gone {
  readonly peer: PeerId;
  readonly part: Part;
}
