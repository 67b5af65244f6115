/**
 * Watches the content connections of both protocols, and keeps the list of silent peers. A peer is
 * silent from its unanswered probe until a connection to it advances again, so it stays listed
 * while no new connection comes about.
 */
import {
  createSilenceWatch,
  type SilenceWatch,
  silentMsMin,
} from '../../mesh/pnet/silence-watch.ts';

export interface SilentPeersDeps {
  readonly members: () => Iterable<string>;
  /** Called every second for each silent peer that has no connection left. */
  readonly redial: (peer: string) => void;
  readonly onChange: (silent: readonly string[]) => void;
}

export function watchSilentPeers({ members, redial, onChange }: SilentPeersDeps): SilenceWatch {
  let silent: ReadonlySet<string> = new Set();

  function update(): void {
    const before = silent;
    const now = [...members()].filter((peer) => {
      const quietMs = watch.quietMsOf(peer);
      return quietMs === null ? before.has(peer) : quietMs >= silentMsMin;
    });
    silent = new Set(now);
    if (now.length !== before.size || now.some((peer) => !before.has(peer))) onChange(now);
    for (const peer of now) if (watch.quietMsOf(peer) === null) redial(peer);
  }

  const watch = createSilenceWatch(update);
  return watch;
}
