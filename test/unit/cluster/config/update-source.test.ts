/** An admin token must not choose the code that `update` installs. */
import { expect, test } from 'vitest';
import { parseClusterSetting } from '#cluster/config/cluster-settings.ts';

test.each(['update.source', 'update.source.git', 'update.source.file'])(
  '%s is no cluster-wide setting',
  (key) => {
    expect(() => parseClusterSetting(key, '/srv/release')).toThrow(
      /no such setting|each node's own configuration/,
    );
  },
);
