/** The codes of copies and of the planner's decisions in words. */
import { phrasesOf } from './phrases.ts';

/** Why a copy does not count. It follows the node's name: "w1 is down". */
export const unknownCopyText = phrasesOf(
  {
    'not-reported': 'has not reported to the leader',
    silent: 'is down',
    starting: 'is comparing its store with the catalog',
    rehashing: 'found damage and is checking all its copies',
    'store-down': 'cannot reach its store',
    overflow: 'has too many incomplete copies to list them',
    unstated: 'is checking its copies',
    behind: 'has yet to report on it',
    doubted: 'failed a check of its copy',
  },
  (code) => `reports "${code}"`,
);

/** Why the planner changed a pin's allocation. */
export const planReasonText = phrasesOf({
  'new-pin': 'the pin is new',
  'below-min': 'it has fewer copies than its minimum',
  'below-max': 'it has fewer copies than its maximum',
  'above-max': 'it had more copies than its maximum',
  rule: 'its rule asks for other nodes',
  zone: 'its copies are spread over more zones',
  rebalance: 'the nodes are filled unevenly',
  moved: 'a copy has moved',
  'move-failed': 'a move has failed',
  'zone-failed': 'a move to another zone has failed',
  'held-outside-allocation': 'they are on nodes that no longer hold the pin',
  expired: 'its time is over',
});

/** How to end the reports of content that is lost for good. */
export const giveUpText =
  'give it up: `bellwether pin rm CID` removes a pin, and `bellwether name set NAME --keep 1` ' +
  'releases all earlier versions of a name';
