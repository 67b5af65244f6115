/**
 * Notices a leader that stays in office but rarely holds its lease, as behind a full uplink.
 * Nothing else shows that: the cluster has a leader, yet no copies are placed or repaired.
 */
import type { Finding } from './score.ts';

/** The monitor takes one sample a second. */
const samplesMax = 60;
const samplesMin = 30;
/** This many good samples in a row end the finding, whatever came before. */
const recoveredAfter = 10;
const shareMin = 0.5;

/** Returns a function that takes each sample, and gives the finding while there is one. */
export function createActingWatch(): (now: { leads: boolean; acts: boolean }) => Finding | null {
  let samples: boolean[] = [];
  return ({ leads, acts }) => {
    samples = leads ? [...samples.slice(1 - samplesMax), acts] : [];
    if (samples.length < samplesMin) return null;
    if (samples.slice(-recoveredAfter).every(Boolean)) samples.fill(true);
    const share = samples.filter(Boolean).length / samples.length;
    if (share >= shareMin) return null;
    const percent = Math.round(100 * share);
    const detail = `it leads, but could act for only ${percent}% of the last ${samples.length} s`;
    return { code: 'leader-rarely-acts', detail };
  };
}
