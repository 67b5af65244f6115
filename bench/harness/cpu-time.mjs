// The CPU time, memory and sockets of processes, as the kernel counts them.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** USER_HZ is 100 on every Linux. */
const ticksPerSecond = 100;

/** A thread, a process or a descriptor may end between its listing and `read`. */
function unlessEnded(read, otherwise) {
  try {
    return read();
  } catch (thrown) {
    if (thrown.code !== 'ENOENT' && thrown.code !== 'ESRCH') throw thrown;
    return otherwise;
  }
}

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
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    const stat = unlessEnded(() => parseStat(`/proc/${pid}/task/${id}/stat`), null);
    if (stat !== null)
      threads.set(`${id === String(pid) ? 'main' : stat.name}/${id}`, stat.seconds);
  }
  return threads;
}

/** The threads of a process and of its descendants, as paths below /proc. */
function tasksOf(pid) {
  return readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    const task = `/proc/${pid}/task/${id}`;
    const children = unlessEnded(() => readFileSync(`${task}/children`, 'utf8'), '');
    const below = (child) => unlessEnded(() => tasksOf(child), []);
    return [task, ...children.split(' ').filter(Boolean).flatMap(below)];
  });
}

/** The CPU time of each running thread of these processes and their descendants, in ms. */
function taskMsOf(pids) {
  const msOf = (task) => Number.parseInt(readFileSync(`${task}/schedstat`, 'utf8'), 10) / 1e6;
  return new Map(pids.flatMap(tasksOf).map((task) => [task, unlessEnded(() => msOf(task), 0)]));
}

/**
 * Returns a function that gives the CPU time of the processes since this call, in ms. `schedstat`
 * counts nanoseconds, where `stat` counts ticks of 10 ms, but it forgets the threads that end.
 */
export function startCpuClock(pids) {
  const before = taskMsOf(pids);
  return () => {
    const spent = [...taskMsOf(pids)].map(([task, ms]) => ms - (before.get(task) ?? 0));
    return spent.reduce((sum, ms) => sum + Math.max(0, ms), 0);
  };
}

/** The CPU time of the processes since their start, in ms, with that of their ended children. */
export function cpuMsSinceStart(pids) {
  const ended = pids.map((pid) => 1000 * parseStat(`/proc/${pid}/stat`).childSeconds);
  return [...taskMsOf(pids).values(), ...ended].reduce((sum, ms) => sum + ms, 0);
}

/** The open sockets of every kind, also those that listen. */
export function socketsOf(pid) {
  const targetOf = (fd) => unlessEnded(() => readlinkSync(`/proc/${pid}/fd/${fd}`), '');
  return readdirSync(`/proc/${pid}/fd`).filter((fd) => targetOf(fd).startsWith('socket:')).length;
}

export const peakMegabytesOf = ({ pid }) =>
  Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) * 1024e-6;
