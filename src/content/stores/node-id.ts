/** How the table of links numbers its nodes. block-links.ts explains what a node is. */
import type { CID } from 'multiformats/cid';
import { dagCborCode, dagJsonCode, dagPbCode, rawCode } from '../formats/cid-text.ts';

/** Four times the block's row number, plus its kind. A pin is a parent under its negated id. */
export type NodeId = number;

/** The spans of link-spans.ts have the numbers from here on. */
export const firstSpan: NodeId = 2 ** 40;
export const isSpan = (node: NodeId): boolean => node >= firstSpan;

/** Kind 0 is a block that is read as bytes. */
const codecsWithLinks = [dagPbCode, dagCborCode, dagJsonCode];
export const kindOf = (cid: Pick<CID, 'code'>): number => codecsWithLinks.indexOf(cid.code) + 1;
export const codecOf = (node: NodeId): number => codecsWithLinks[(node % 4) - 1] ?? rawCode;
export const blockOf = (node: NodeId): number => Math.floor(node / 4);
export const parentOfPin = (id: number): NodeId => -id;

export interface NodeFigures {
  readonly id: NodeId;
  /** Negative if the block is lost. */
  readonly bytes: number;
  /** 0 if nothing is known, and negative if a block below is damaged. */
  readonly stamp: number;
  /** The number of nodes in its tree, with repeats; 0 if no pin needs the node. */
  readonly weight: number;
}
