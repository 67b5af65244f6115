/** The files in which scripts/mutate.mjs plants bugs, and the tests that must notice them. */

interface Target {
  readonly file: string;
  /** Limits the bugs to the lines that match. */
  readonly only?: RegExp;
  /** Spares the lines that match. */
  readonly except?: RegExp;
  readonly tests: readonly string[];
  /** Why a mutant may survive, by the text that the script prints for it. */
  readonly reasons?: Readonly<Record<string, string>>;
}

const collection = 'test/unit/content/copies/gc.test.ts';
const blockStore = 'test/unit/content/stores/block-store.test.ts';
const leases = 'test/unit/replication/holder/leases.test.ts';
const sharedPinset = 'test/unit/fleet/federation/shared-pinset.test.ts';
const witness = 'test/unit/fleet/federation/witness.test.ts';
const userPins = 'test/unit/fleet/federation/user-pins.test.ts';
const chains = 'test/unit/fleet/filecoin/comparison.test.ts';
const s3Access = [
  'test/unit/files/buckets/access.test.ts',
  'test/unit/api/s3/web.integration.test.ts',
];
const multipart = 'test/unit/files/buckets/uploads.integration.test.ts';
const editTests = (...names: string[]) =>
  names.map((name) => `test/unit/files/names/edit/${name}.test.ts`);
const renewalTests = (...names: string[]) =>
  names.map((name) => `test/unit/fleet/filecoin/${name}.test.ts`);
const leaderTests = (...names: string[]) =>
  names.map((name) => `test/unit/replication/leader/${name}.test.ts`);
const onlySavesReads = 'It only saves reading the same removals again.';
const onlyYields = 'It only lets other work run in between.';

export const targets: readonly Target[] = [
  {
    file: 'src/content/copies/gc.ts',
    tests: [collection],
    reasons: {
      'without await nextTurn();': onlyYields,
      'without changedPins = null;': 'The list only takes memory until the next collection.',
    },
  },
  {
    file: 'src/content/copies/pin-table.ts',
    only: /isGarbage|FROM holds|dropHolds|ettleFound\(\);|dropFound\.run|AND NOT|links\.release/,
    tests: [collection],
  },
  {
    file: 'src/content/stores/block-store.ts',
    only: /busy:|heldRows|heldCount|uncountHold\(|deleting\.|rows\.add|(insert|delete)Holds?\.run/,
    tests: [collection, blockStore],
  },
  { file: 'src/replication/adoption/removal-rules.ts', tests: [sharedPinset, witness] },
  {
    file: 'src/fleet/federation/witness.ts',
    except: /exceptionsMax/,
    tests: [witness, sharedPinset],
  },
  {
    file: 'src/fleet/federation/left-pins.ts',
    tests: [userPins],
    reasons: {
      'without if (nowMs() > startedMs + 2 * aroundStartMs) inherited.clear();':
        'It only frees memory.',
      'without if (inherited.size === 0) return;': onlySavesReads,
      'without index = removal.index;': onlySavesReads,
      'without readTo = index;': onlySavesReads,
    },
  },
  {
    file: 'src/fleet/federation/orphaned-entries.ts',
    // The schedule only saves listings.
    except: /restUntilMs|rounds\.|aborter|onFailure|there\.close/,
    tests: ['test/unit/fleet/federation/orphaned-entries.test.ts'],
  },
  {
    file: 'src/fleet/federation/copy-proofs.ts',
    tests: ['test/unit/fleet/federation/copy-proofs.test.ts'],
    reasons: {
      'without clearTimeout(timer);': 'The timer only resolves a promise that nobody awaits.',
    },
  },
  {
    file: 'src/cluster/health/rules/daemon-score.ts',
    tests: ['test/unit/cluster/health/rules/daemon-score.test.ts'],
  },
  ...['outcome', 'objections', 'votes', 'services'].map((name) => ({
    file: `src/cluster/prediction/${name}.ts`,
    tests: ['test/unit/cluster/prediction'],
  })),
  {
    file: 'src/cluster/health/rules/slowness.ts',
    tests: ['test/unit/cluster/health/rules/slowness.test.ts'],
  },
  {
    file: 'src/daemons/cluster/pin-stalls.ts',
    tests: ['test/unit/daemons/cluster/pin-stalls.test.ts'],
    reasons: { 'without .sort();': 'It only orders the pins in a message.' },
  },
  {
    file: 'src/replication/leader/proofs.ts',
    tests: leaderTests('proof-queues', 'proofs', 'challenges'),
  },
  {
    file: 'src/replication/leader/name-proofs.ts',
    tests: leaderTests('proof-queues', 'busy-names'),
    except: /results\.delete\(old\)/,
  },
  { file: 'src/fleet/filecoin/rules/chain-judge.ts', tests: [chains] },
  ...['fetch-steps', 'branch', 'room'].map((name) => ({
    file: `src/fleet/filecoin/rules/${name}.ts`,
    tests: renewalTests('fetch-steps', 'renewal-rules'),
  })),
  {
    file: 'src/fleet/filecoin/rules/snapshot-copy.ts',
    // A verified copy has its head and size, so this line only narrows their types.
    except: /head === null/,
    tests: renewalTests('fetch-steps', 'renewal-rules'),
  },
  { file: 'src/fleet/filecoin/rules/switch-steps.ts', tests: renewalTests('switch-steps') },
  { file: 'src/fleet/filecoin/rules/comparison.ts', tests: [chains] },
  {
    file: 'src/files/buckets/access.ts',
    only: /only ===|check\w+\(|public ===|includes\(action|notSigned\(\);/,
    tests: s3Access,
  },
  { file: 'src/api/s3/anonymous.ts', tests: s3Access },
  { file: 'src/files/buckets/policy-document.ts', tests: s3Access },
  {
    file: 'src/fleet/federation/missing-pins.ts',
    tests: [sharedPinset],
    reasons: {
      'without if (missing.length === 0) return { forgotten: [], waiting: 0 };':
        'It only saves a look at the process.',
    },
  },
  {
    file: 'src/content/copies/orphan-blocks.ts',
    tests: ['test/unit/content/copies/orphan-blocks.test.ts'],
  },
  {
    file: 'src/content/stores/block-links.ts',
    tests: ['test/unit/content/stores/block-links.test.ts', blockStore],
    reasons: {
      'OR NOT EXISTS (SELECT 1 FROM links WHERE child = l.child AND parent <> ?1)`,':
        'It only adds candidates, and `dropNode` keeps those that have a parent.',
      'without await pace();': onlyYields,
      'without if (members.length === 1) return members;': 'A span of one child only costs a row.',
      'without if (dropped.links === 0) continue;': 'It only saves two queries that find no row.',
      'without if (nodes.length === 0) return;': 'It only saves a release that has no nodes.',
      'without await nextTurn();': onlyYields,
      'if (at <= 0) await nextTurn();': onlyYields,
      'without if (at > 0) await nextTurn();': onlyYields,
    },
  },
  {
    file: 'src/content/stores/kubo/kubo-sweeper.ts',
    // What protects blocks and waiting writes. The rest is the schedule and the figures.
    only: /gate|hasWaited|writes (\+=|> 0 &&)|holds\.|deps\.(audit|settle)|ownsRepo|current =|Aborted|pinningCommand|sweep\.timer/,
    tests: ['test/unit/content/stores/kubo/kubo-sweeper.test.ts'],
  },
  {
    file: 'src/content/stores/kubo/kubo-holds.ts',
    tests: ['test/unit/content/stores/kubo/kubo-holds.test.ts'],
  },
  { file: 'src/content/move-copies.ts', tests: ['test/unit/content/move-copies.test.ts'] },
  { file: 'src/files/backup/retention.ts', tests: ['test/unit/files/backup/retention.test.ts'] },
  {
    file: 'src/files/backup/prune-plan.ts',
    tests: ['test/unit/files/backup/prune.integration.test.ts'],
    reasons: {
      'if (!scope && !current) return { ...nothing, leftovers, hasClockJump: false };':
        'They differ only if no snapshot can be read, and then none expires.',
    },
  },
  {
    file: 'src/files/backup/prune.ts',
    tests: ['test/unit/files/backup/prune.integration.test.ts'],
    reasons: {
      'without if (!(thrown instanceof AgentError)) throw thrown;':
        "Only a bug throws anything else, and a target's errors are all of that class.",
    },
  },
  {
    file: 'src/files/buckets/uploads.ts',
    tests: [multipart],
    reasons: {
      'without if (!/^[0-9a-f]{32}$/.test(name.id)) return null;': 'No row has any other id.',
    },
  },
  {
    file: 'src/files/buckets/upload-cleanup.ts',
    tests: [multipart],
    reasons: {
      'without if (!deps.leader().acting) return;': 'It only saves a query: `mayRelease` asks too.',
    },
  },
  { file: 'src/cluster/catalog/names/upload-rows.ts', tests: [multipart] },
  { file: 'src/cluster/replica/commit.ts', tests: ['test/unit/cluster/replica/commit.test.ts'] },
  { file: 'src/base/system/batcher.ts', tests: ['test/unit/base/system/batcher.test.ts'] },
  {
    file: 'src/content/copies/small-pins.ts',
    tests: ['test/unit/content/copies/small-pins.test.ts'],
  },
  {
    file: 'src/files/names/edit/editor.ts',
    except: /namesMax/,
    tests: editTests('editor', 'holes', 'turns', 'shortages'),
  },
  {
    file: 'src/files/names/edit/copies.ts',
    // The sizes of requests.
    except: /block\.bytes|bytesMax|beyond/,
    tests: editTests('copies', 'editor', 'holes'),
  },
  {
    file: 'src/replication/holder/lease.ts',
    tests: ['test/unit/replication/holder/lease.test.ts', leases],
  },
  { file: 'src/replication/holder/lease-rules.ts', tests: [leases] },
  {
    file: 'src/cluster/catalog/names/name-lineage.ts',
    tests: ['test/unit/cluster/catalog/names/name-lineage.test.ts'],
  },
  {
    file: 'src/replication/holder/leases.ts',
    // What decides that a copy may go.
    only: /isReleased\(|isOpen\(lease, .*\) return|lag === |isCatchingUp|rehashes|fenceBelow\(|isSpent\(/,
    tests: [leases],
  },
  {
    file: 'src/files/names/edit/answers.ts',
    tests: editTests('copies', 'editor', 'holes', 'shortages'),
  },
  {
    file: 'src/files/names/edit/forwarder.ts',
    // The cache of holders only saves a query.
    except: /known|namesMax|holdersTtlMs/,
    tests: editTests('forwarder'),
    reasons: {
      'without if (runtime.nowMs() >= deadlineMs) return timeoutRefusal;':
        'The queue refuses a late edit too. Only the cause in the message may differ.',
    },
  },
  {
    file: 'src/cluster/catalog/names/name-undo.ts',
    tests: ['test/unit/files/names/undo.test.ts'],
    reasons: { 'without if (record === null) continue;': 'A surplus row goes with its name.' },
  },
  {
    file: 'src/files/names/undo-points.ts',
    tests: ['test/unit/files/names/undo.test.ts'],
    reasons: {
      'if (full.size === 0 && points.size === 0) return points;': 'It only saves a query.',
      'without if (full.size === 0 || points.size === 0) return points;': 'It only saves a query.',
    },
  },
  { file: 'src/files/names/edit/runs.ts', only: /isPoint|undoPoints/, tests: editTests('runs') },
  { file: 'src/files/names/edit/entry.ts', tests: editTests('entry', 'editor') },
  {
    file: 'src/files/names/edit/queue.ts',
    // Lingering only makes batches larger.
    except: /linger|grown|endMs/,
    tests: editTests('queue', 'editor'),
  },
  {
    file: 'src/files/names/edit/rules.ts',
    tests: [...editTests('editor', 'holes'), 'test/unit/files/names/rules.test.ts'],
  },
  // The choice among refusals only changes the message.
  {
    file: 'src/files/names/edit/uploads.ts',
    except: /isCut/,
    tests: editTests('uploads', 'shortages'),
  },
];
