/** The remedies for a daemon that answers, but is slow or gets no further with its pins. */

export const workRemedies: readonly [code: string, remedy: string][] = [
  [
    'daemon-slow',
    "Adds, copies and reads that use it are slow too. Check its machine's CPU, memory and disk, " +
      "and the daemon's limits.",
  ],
  [
    'daemon-pins-stalled',
    'No peer of its kubo sends their blocks. They can delay other pins and `bellwether gc`. ' +
      'Bring their content online, or remove them with `bellwether pin rm CID`, or with ' +
      '`ipfs-cluster-ctl pin rm CID` if only ipfs-cluster has them.',
  ],
];
