/**
 * Planted bugs of edits: one for each rule of the forwarder, the editor, the catalog and the
 * leases.
 */
import type { PlantedBug } from './planted-bug.ts';

export const editBugs: readonly PlantedBug[] = [
  {
    name: 'given-up-edit-lands',
    what: 'the catalog takes an edit that its forwarder has given up',
    directed: 'an edit that its forwarder has given up never lands',
    edits: [{ file: 'cluster/catalog/names/edit-rows.ts', find: '!isSettled && ', replace: '' }],
  },
  {
    name: 'expired-ticket-lands',
    what: 'the catalog takes a ticket whose record is gone',
    directed: 'an edit whose ticket has expired never lands',
    edits: [
      {
        file: 'cluster/catalog/names/apply-edits.ts',
        find: "if (ticket.since < fence.tickets) return 'a ticket has expired';",
        replace: '',
      },
    ],
  },
  {
    name: 'settled-edit-repeated',
    what: 'a forwarder passes on an edit that its lost editor has made',
    directed: 'a forwarder learns what its dead editor has made',
    edits: [
      {
        file: 'files/names/edit/forwarder.ts',
        find: 'places.includes(place)',
        replace: 'places.includes(-1)',
      },
    ],
  },
  {
    name: 'entry-passes-fence',
    what: 'an entry relies on leases that have ended',
    directed: 'no entry comes for a state whose lease has ended',
    edits: [
      {
        file: 'cluster/catalog/names/apply-edits.ts',
        find: 'claim.leaseIndex < fence.leases',
        replace: 'false',
      },
    ],
  },
  {
    name: 'lease-ends-by-clock',
    what: 'a holder ends a lease without a fence',
    directed: 'no entry comes for a state whose lease has ended',
    edits: [
      {
        file: 'replication/holder/leases.ts',
        find: "yield* runtime.call('propose', { type: 'edit.fence', leases, tickets: 0 });",
        replace: 'for (const { lease } of seen) fenceBelow(lease, leases);',
      },
    ],
  },
  {
    name: 'tombstone-beats-lease',
    what: 'an old tombstone deletes a state that awaits its entry',
    directed: 'a lease outweighs an old tombstone',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: ' || leases.protects(cid, isPinned)',
        replace: '',
      },
    ],
  },
  {
    name: 'drop-before-leases',
    what: 'a restarted holder drops before it has read its leases',
    directed: 'a lease outlasts a restart',
    edits: [
      { file: 'replication/holder/leases.ts', find: 'if (!isLoaded) return true;', replace: '' },
    ],
  },
  {
    name: 'revoked-token-edits',
    what: 'the catalog takes an edit whose token was revoked',
    directed: 'a waiting edit ends with its token',
    edits: [
      {
        file: 'cluster/catalog/names/apply-edits.ts',
        find: 'isTokenRevoked(id,',
        replace: 'isTokenRevoked(id.repeat(2),',
      },
    ],
  },
  {
    name: 'key-forgotten',
    what: 'an entry does not record the keys of its edits',
    directed: 'a repeated key gets the first answer',
    edits: [
      {
        file: 'cluster/catalog/names/apply-edits.ts',
        find: 'for (const { key, requestHash } of claim.keys)',
        replace: 'for (const { key, requestHash } of claim.keys.slice(1))',
      },
    ],
  },
  {
    name: 'refused-edit-proposed',
    what: 'a state is proposed with an edit whose time is up',
    directed: 'an edit whose time is up is in no entry',
    edits: [
      {
        file: 'files/names/edit/editor.ts',
        find: 'if (accepted.some(hasExpired)) return;',
        replace: '',
      },
    ],
  },
  {
    name: 'name-moves-on-one-copy',
    what: 'a name moves before `min` holders have its state',
    directed: 'a name moves only once its copies are stored',
    edits: [
      {
        file: 'files/names/edit/copies.ts',
        find: 'confirmed.length >= needed',
        replace: 'confirmed.length >= 1',
      },
    ],
  },
  {
    name: 'policy-from-pin',
    what: 'a name takes its policy from the pin of its state',
    directed: 'a name keeps its policy beside another with the same state',
    edits: [
      {
        file: 'cluster/catalog/names/names.ts',
        find: 'record?.settings.copies ?? pin ??',
        replace: 'pin ??',
      },
    ],
  },
  {
    name: 'shared-pin-not-raised',
    what: 'a pin that two names hold keeps the copies of the first',
    directed: 'a name keeps its policy beside another with the same state',
    edits: [
      {
        file: 'cluster/catalog/pins/holds.ts',
        find: 'Math.max(pin.min, put.min)',
        replace: 'pin.min',
      },
    ],
  },
  {
    name: 'refusal-from-stale-base',
    what: 'a batch without an entry is answered without a catch-up',
    directed: 'a refusal rests on the current version',
    edits: [
      {
        file: 'files/names/edit/editor.ts',
        find: 'if (isBaseCurrent) editorState.committed = null;',
        replace: 'if (false) editorState.committed = null;',
      },
    ],
  },
  {
    name: 'last-state-dropped',
    what: 'a holder that is behind drops the state that it needs',
    directed: 'a holder that is behind keeps its last state',
    edits: [
      {
        file: 'replication/holder/leases.ts',
        find: "if (lag === undefined) return 'spend';",
        replace: "return 'spend';",
      },
    ],
  },
  {
    name: 'passed-state-kept',
    what: 'the end of a lease drops nothing',
    directed: 'a removed name leaves no state, with an entry or without',
    edits: [
      {
        file: 'replication/holder/drops.ts',
        find: "if (leases.isSpent(cid)) return 'lease-ended';",
        replace: '',
      },
    ],
  },
  {
    name: 'edit-leaves-tombstone',
    what: 'a passed state leaves a tombstone',
    directed: 'a repeated key gets the first answer',
    edits: [
      {
        file: 'files/names/edit/entry.ts',
        find: "{ ...succeeding, kind: 'state' }",
        replace: 'succeeding',
      },
    ],
  },
  {
    name: 'lease-crosses-epochs',
    what: 'a lease from before a restore deletes its copy',
    directed: 'a lease of another epoch deletes nothing',
    edits: [
      {
        file: 'replication/holder/lease.ts',
        find: "stored.isOfEpoch ? 'stored' : 'other-epoch'",
        replace: "'stored'",
      },
    ],
  },
  {
    name: 'interrupted-add-dropped-at-once',
    what: 'a restarted holder drops the copy of an add whose entry may be on its way',
    directed: 'an add that a crash has cut off leaves no copy',
    edits: [
      {
        file: 'replication/holder/lease.ts',
        find: 'lease.uploads.set(interruptedAdd, addEndsMs)',
        replace: 'lease.uploads.set(interruptedAdd, 0)',
      },
    ],
  },
  {
    name: 'pause-stops-edits',
    what: 'a pause refuses the allocation of a state',
    directed: 'a pause stops no edit',
    edits: [
      { file: 'files/names/edit/holders.ts', find: 'isAwaited: true', replace: 'isAwaited: false' },
    ],
  },
];
