/**
 * The binaries of search's native packages on each platform, with their sizes and hashes. No other
 * file is loaded. `pins.integration.test.ts` compares them with the packages in `native/`.
 */

export interface Binary {
  readonly name: string;
  readonly bytes: number;
  readonly sha256: string;
  /** Too large to pack for every platform, so it comes from the npm registry. */
  readonly isFetched?: true;
}

/** The binaries that one npm package needs on one platform. They must lie in one folder. */
export interface NativePart {
  readonly package: string;
  readonly version: string;
  /** Relative to the package. */
  readonly folder: string;
  readonly binaries: readonly Binary[];
}

/** By `process.platform` and `process.arch`, as in `linux-x64`. */
export type NativeParts = Readonly<Record<string, NativePart>>;

export const thisPlatform: string = `${process.platform}-${process.arch}`;

export const onnxruntimeBinding = 'onnxruntime_binding.node';

const onnxruntime = (platform: string, binding: Omit<Binary, 'name'>, library: Binary) => ({
  package: 'onnxruntime-node',
  version: '1.31.1',
  folder: `bin/napi-v6/${platform}`,
  binaries: [
    { name: onnxruntimeBinding, ...binding },
    { ...library, isFetched: true as const },
  ],
});

export const onnxruntimeParts: NativeParts = {
  'linux-x64': onnxruntime(
    'linux/x64',
    { bytes: 519_712, sha256: 'e3a108803b8bd33c8e9691b52921c37bede7a6886251aa41219f053d268ee231' },
    {
      name: 'libonnxruntime.so.1',
      bytes: 47_552_704,
      sha256: 'f19a4da48c4c65e0cdccff82354482f657fa91a3455b66174195b94ca55b0e6f',
    },
  ),
  'linux-arm64': onnxruntime(
    'linux/arm64',
    { bytes: 551_752, sha256: '5d943f6bf8f65c40213bac636f19bcb227ee1d188417c4b6a6f70062579cfb84' },
    {
      name: 'libonnxruntime.so.1',
      bytes: 25_266_408,
      sha256: '152fb7d2f4f06acc5a38627fbca3e56ba2a9b984cb060d2ac500ac272afbb9ba',
    },
  ),
  'darwin-arm64': onnxruntime(
    'darwin/arm64',
    { bytes: 323_512, sha256: '95ab5698fbcb34d035ea98266156ad5a06b76d0ee739ea42d660df6901df390a' },
    {
      name: 'libonnxruntime.1.dylib',
      bytes: 45_331_560,
      sha256: '9a362365243b56da98a2ad65128a32d6f8066d1f39ce697e0fce997adf0586dc',
    },
  ),
};

const usearch = (platform: string, bytes: number, sha256: string): NativePart => ({
  package: 'usearch',
  version: '2.26.5',
  folder: `prebuilds/${platform}`,
  binaries: [{ name: 'usearch.node', bytes, sha256 }],
});

const usearchOnMacs = usearch(
  'darwin-arm64+x64',
  2_231_456,
  '9cb3b1cc1e5ad1b912f1b14bc87bd39a6426eb17301350316e701b3322f6bd3b',
);

export const usearchParts: NativeParts = {
  'linux-x64': usearch(
    'linux-x64',
    4_460_840,
    '057df30fa99dcad498a90f7fecbd6051fb13e1e680e2bec75d05fd5b11deec0f',
  ),
  'linux-arm64': usearch(
    'linux-arm64',
    2_035_864,
    'e988931eaafd347b168ba6e6290999165de0725156d5d85f6935b54d0cc21636',
  ),
  'darwin-arm64': usearchOnMacs,
  'darwin-x64': usearchOnMacs,
};

export const allParts: readonly NativePart[] = [
  ...new Set([...Object.values(onnxruntimeParts), ...Object.values(usearchParts)]),
];
