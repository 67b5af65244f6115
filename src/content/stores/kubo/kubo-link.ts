/** What the content thread is told about the engine and about this machine's kubo. */
import type { Endpoint } from '#daemons/daemon-client.ts';
import type { ContentEngine } from '../../api.ts';

/** The kubo as the agent's daemon probes see it. The main thread sends each change. */
export type KuboLink =
  | {
      readonly state: 'up';
      readonly endpoint: Endpoint;
      /** Whether it has peers that it can ask for blocks. */
      readonly hasPeers: boolean;
      /** Whether the agent created its repo. Only then may the agent collect its garbage. */
      readonly ownsRepo: boolean;
      /** Kubo's repo, if the agent manages it. */
      readonly folder?: string;
      /** The process of a managed ipfs-cluster-service, which may remove pins after its start. */
      readonly servicePid?: number;
    }
  /** `restarting`: as planned, so the work that is under way waits for it. */
  | { readonly state: 'starting' | 'restarting' | 'down'; readonly why: string };

export interface KuboOptions {
  /** The engine that stores this node's copies. With `embedded`, kubo is only a block source. */
  readonly engine: ContentEngine['name'];
  /** The name of this cluster's pins in kubo. */
  readonly pinName: string;
  /** The data folder with the notes of users' pins, where ipfs-cluster may remove those. */
  readonly userPinsIn?: string;
  readonly link: KuboLink;
  /** The least time between two comparisons of kubo's pins with the pin table. @default 10_000 */
  readonly auditMs?: number;
}

export const auditMsDefault = 10_000;
