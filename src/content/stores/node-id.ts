/** A node of the table of links (block-links.ts). stored-states.ts decodes its numbers. */

/** The number of a node, or of any other parent. See `parentKindOf`. */
export type NodeId = number;

export interface NodeFigures {
  readonly id: NodeId;
  /** The size of its block, unless that `isLost`. */
  readonly bytes: number;
  /** See `wholenessOf`. */
  readonly stamp: number;
  /** The number of nodes in its tree, with repeats; 0 if no pin needs the node. */
  readonly weight: number;
}
