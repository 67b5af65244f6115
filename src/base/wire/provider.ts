/** The address of a node's content host, as its member record carries it. */

/** Where blocks can be fetched: another node's content host. */
export interface Provider {
  readonly peerId: string;
  readonly addresses: readonly string[];
  /**
   * The provider holds no blocks, and is linked only while it reads. It has addresses only for
   * `callers`.
   */
  readonly onDemand?: boolean | undefined;
  /** The hosts that it can't dial, and asks to dial it, by `callerIdOf`. */
  readonly callers?: readonly string[] | undefined;
}
