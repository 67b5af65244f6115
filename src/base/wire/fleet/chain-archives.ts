/** The public archives of Filecoin snapshots. Their default format has F3's certificates. */
export interface ChainArchive {
  readonly network: string;
  readonly genesis: string;
  readonly url: string;
  /** The memory that Lotus needs to export this chain, if an ordinary node lacks that much. */
  readonly exportMemoryBytes: number | null;
}

export const chainArchives: readonly ChainArchive[] = [
  {
    network: 'mainnet',
    genesis: 'bafy2bzacecnamqgqmifpluoeldx7zzglxcljo6oja4vrmtj7432rphldpdmm2',
    url: 'https://forest-archive.chainsafe.dev/latest/mainnet/',
    exportMemoryBytes: 128 * 2 ** 30,
  },
  {
    network: 'calibnet',
    genesis: 'bafy2bzacecyaggy24wol5ruvs6qm73gjibs2l2iyhcqmvi7r7a4ph7zx3yqd4',
    url: 'https://forest-archive.chainsafe.dev/latest/calibnet/',
    exportMemoryBytes: null,
  },
];

export const archiveOf = (genesis: string | null): ChainArchive | undefined =>
  chainArchives.find((archive) => archive.genesis === genesis);
