/** Formats numbers, sizes and times. An unknown value is a dash, never a zero. */
import { sizeOf } from '#base/words.ts';

export { plural, shortCid } from '#base/words.ts';

export const unknown = '–';

type Maybe = number | null | undefined;

export const count = (value: Maybe): string => value?.toLocaleString('en') ?? unknown;

export const size = (bytes: Maybe): string => (typeof bytes === 'number' ? sizeOf(bytes) : unknown);

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800
    ? `${Math.round(seconds / 3600)} h`
    : `${Math.round(seconds / 86_400)} days`;
}

/** As in the charts. */
const clock = { hourCycle: 'h23' } as const;

/** The time of day, with the date unless it is today. */
export function moment(at: string | number): string {
  const date = new Date(at);
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? date.toLocaleTimeString([], clock) : date.toLocaleString([], clock);
}
