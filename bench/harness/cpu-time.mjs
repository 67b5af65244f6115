// The CPU time, memory and sockets of processes, as the kernel counts them.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** USER_HZ is 100 on every Linux. */
const ticksPerSecond = 100;

function parseStat(file) {
  const stat = readFileSync(file, 'utf8');
  const nameEnd = stat.lastIndexOf(')');
  const fields = stat.slice(nameEnd + 2).split(' ');
  const seconds = (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
  const childSeconds = (Number(fields[13]) + Number(fields[14])) / ticksPerSecond;
  return { name: stat.slice(stat.indexOf('(') + 1, nameEnd), seconds, childSeconds };
}

/** Of all threads, also those that have ended; if asked, also of child processes that have ended. */
export function cpuSecondsOf(pid, withChildren = false) {
  const { seconds, childSeconds } = parseStat(`/proc/${pid}/stat`);
  return seconds + (withChildren === true ? childSeconds : 0);
}

/** Of each running thread, by `name/id`. */
export function threadSecondsOf(pid) {
  const threads = new Map();
  for (const id of readdirSync(`/proc/${pid}/task`))
    try {
      const { name, seconds } = parseStat(`/proc/${pid}/task/${id}/stat`);
      threads.set(`${id === String(pid) ? 'main' : name}/${id}`, seconds);
    } catch (thrown) {
      // The thread has ended since the listing.
      if (thrown.code !== 'ENOENT' && thrown.code !== 'ESRCH') throw thrown;
    }
  return threads;
}

/** The open sockets of every kind, also those that listen. */
export function socketsOf(pid) {
  return readdirSync(`/proc/${pid}/fd`).filter((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith('socket:');
    } catch (thrown) {
      // It was closed since the listing.
      if (thrown.code !== 'ENOENT') throw thrown;
      return false;
    }
  }).length;
}

export const peakMegabytesOf = ({ pid }) =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) * 1024e-6;
