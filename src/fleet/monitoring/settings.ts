/** Reads this node's settings, and changes the cluster-wide ones through the log. */

import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { timeText } from '#base/system/time-text.ts';
import type { MonitoringRows, SettingValue } from '#base/wire/fleet/monitoring-rows.ts';
import {
  checkClusterValues,
  checkClusterWide,
  parseClusterSetting,
} from '#cluster/config/cluster-settings.ts';
import type { Config } from '#cluster/config/config.ts';
import { type Setting, settingsOf } from '#cluster/config/setting-list.ts';
import type { Settings } from './api.ts';
import type { SharedRows } from './shared-rows.ts';

const changesMax = 200;

export function createSettings(config: Config, rows: SharedRows, wallMs: () => Ms): Settings {
  const list = (): Setting[] => settingsOf(config, rows.now().settings.values);

  async function write(key: string, value: SettingValue | null, timeoutMs: Ms): Promise<Setting> {
    const change = (row: MonitoringRows['settings']): MonitoringRows['settings'] => {
      const { [key]: previous = null, ...others } = row.values;
      if (previous === value) return row;
      const values = value === null ? others : { ...others, [key]: value };
      checkClusterValues(values, key);
      const entry = { key, value, previous, atMs: wallMs(), node: config.nodeId };
      return { ...row, values, changes: [entry, ...row.changes].slice(0, changesMax) };
    };
    await rows.update('settings', change, timeoutMs);
    return present(
      list().find((one) => one.key === key),
      `the setting ${key}`,
    );
  }

  return {
    list: () => rows.refresh().then(list),
    set: async (key, value, timeoutMs) => write(key, parseClusterSetting(key, value), timeoutMs),
    unset: async (key, timeoutMs) => {
      checkClusterWide(key);
      return write(key, null, timeoutMs);
    },
    history: async () => {
      await rows.refresh();
      const { changes } = rows.now().settings;
      return changes.map(({ key, value, previous, atMs, node }) => {
        return { key, value, previous, at: timeText(atMs), node };
      });
    },
  };
}
