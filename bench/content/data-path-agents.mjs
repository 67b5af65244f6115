// Three agents as a system under test of the data-path benchmark. Clients add through the leader.
import { Pool } from 'undici';
import { until } from '#cli/demo/wait.ts';
import { startCluster, tokenOf } from '../harness/cluster.mjs';
import { allReporting, allVerified, config, termOf } from '../pins/pins-load.mjs';

/** The CIDs of which each node has a verified copy, according to the leader. */
async function holdingsOf(cluster, leader) {
  const held = new Map(cluster.nodes.map(({ name }) => [name, new Set()]));
  let after;
  do {
    const page = await leader.client().listPins({ after, limit: 1000 });
    for (const { cid, copies } of page.pins)
      for (const { node, verified } of copies) if (verified) held.get(node).add(cid);
    after = page.next ?? undefined;
  } while (after !== undefined);
  return held;
}

export async function startAgents(say) {
  const { cluster, node: leader, end } = await startCluster(say, config);
  const pool = new Pool(leader.statusUrl);
  const authorization = `Bearer ${tokenOf(leader)}`;
  const headers = { authorization, 'content-type': 'application/octet-stream' };
  let pins = 0;
  let canWait = true;

  async function add(body, { copies, waits }) {
    const asksWait = waits && canWait;
    const path = `/v1/content?name=file&min=${copies}&max=${copies}${asksWait ? '&wait=true' : ''}`;
    const answer = await pool.request({ method: 'POST', path, headers, body });
    const { cid, code, ...rest } = await answer.body.json();
    if (answer.statusCode === 503) return null;
    if (asksWait && rest.detail?.includes('Unrecognized key: "wait"')) {
      if (canWait) say('No `wait=true`: the time runs until the leader counts every copy.');
      canWait = false;
      return add(body, { copies, waits });
    }
    if (answer.statusCode >= 300) throw new Error(`${path}: ${code} ${JSON.stringify(rest)}`);
    pins += 1;
    return cid;
  }

  async function read(cid) {
    const answer = await pool.request({
      method: 'GET',
      path: `/v1/content/${cid}`,
      headers: { authorization },
    });
    const bytes = await answer.body.bytes();
    return answer.statusCode === 200 ? [bytes] : null;
  }

  /** Stops all agents and runs each alone, so that it can answer only from its own disk. */
  async function* stores() {
    const held = await holdingsOf(cluster, leader);
    await pool.close();
    await cluster.stop();
    // The restarted agents must not write profiles of their own.
    delete process.env.NODE_OPTIONS;
    for (const node of cluster.nodes) {
      cluster.start(node.name);
      const own = new Pool(node.statusUrl);
      const headers = { authorization: `Bearer ${tokenOf(node)}` };
      const readOwn = async (cid) => {
        if (!held.get(node.name).has(cid)) return null;
        const answer = await own.request({ method: 'GET', path: `/v1/content/${cid}`, headers });
        const bytes = await answer.body.bytes();
        return answer.statusCode === 200 ? [bytes] : null;
      };
      const [first] = held.get(node.name);
      await until(`${node.name} serves content`, 60_000, () => readOwn(first).catch(() => null));
      yield readOwn;
      await own.close();
      await cluster.kill(node.name);
    }
  }

  await allReporting(cluster);
  return {
    name: 'Bellwether',
    processes: cluster.nodes.map((node) => ({
      name: node === leader ? 'leader' : node.name,
      pid: node.pid(),
    })),
    add,
    read,
    stores,
    answersEarly: () => !canWait,
    settle: () => allVerified(leader, pins),
    term: () => termOf(leader),
    end: () => pool.destroy().then(end),
  };
}
