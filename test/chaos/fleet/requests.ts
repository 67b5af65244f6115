/** What users ask of Bellwether, ipfs-cluster and kubo. Each outcome goes into a file's history. */
import type { ChaosNode } from '../cluster.ts';
import { chunkBytes, type FleetFile, pinNotesOf, record } from './files.ts';
import { type Answer, type Fleet, isOk } from './machines.ts';
import { copiesMin, type Request } from './rules.ts';

/** The highest `max` of a pin stands for everywhere. */
const maxEverywhere = 100;
const addToKubo = `add?cid-version=1&chunker=size-${chunkBytes}`;

/** A service that has just started knows of no peers to allocate a pin to. */
const hadNoEffect = ({ status, text }: Answer): boolean =>
  status === 'refused' || status === 401 || status === 404 || text.includes('not enough peers');

export type Requests = ReturnType<typeof createRequests>;

export function createRequests(fleet: Fleet) {
  const answers: Record<string, number> = {};
  const provided = new Set<FleetFile>();

  /** Returns whether the request was acknowledged. */
  function note(
    file: FleetFile,
    node: ChaosNode,
    asked: Omit<Request, 'outcome'>,
    answer: Answer,
  ): boolean {
    const { status, text } = answer;
    const key = `${asked.through} ${asked.type} ${status}`;
    answers[key] = (answers[key] ?? 0) + 1;
    if (hadNoEffect(answer)) return false;
    const outcome = isOk(answer) ? 'done' : 'unknown';
    const detail = isOk(answer) ? '' : ` ${text.slice(0, 200)}`;
    record(file, { ...asked, outcome, atMs: Date.now() }, `${node.name} ${status}${detail}`);
    return isOk(answer);
  }

  const maxOf = ({ max }: FleetFile): number => (max === 'everywhere' ? maxEverywhere : max);

  async function add(file: FleetFile, node: ChaosNode): Promise<boolean> {
    const query = `name=${file.name}&min=${copiesMin}&max=${maxOf(file)}&index=false`;
    const answer = await fleet.agent(node, 'POST', `/v1/content?${query}`, file.data);
    return note(file, node, { type: 'pin', through: 'bellwether' }, answer);
  }

  /** The blocks must be in some kubo. */
  async function pin(file: FleetFile, node: ChaosNode): Promise<boolean> {
    const policy = { name: file.name, min: copiesMin, max: maxOf(file) };
    const answer = await fleet.agent(node, 'PUT', `/v1/pins/${file.cid}`, policy);
    return note(file, node, { type: 'pin', through: 'bellwether' }, answer);
  }

  async function remove(file: FleetFile, node: ChaosNode): Promise<boolean> {
    const answer = await fleet.agent(node, 'DELETE', `/v1/pins/${file.cid}?confirmMany=true`);
    return note(file, node, { type: 'unpin', through: 'bellwether' }, answer);
  }

  /** Keeps the blocks in the follower's MFS, which is no pin, so that any pin can fetch them. */
  async function provide(file: FleetFile): Promise<boolean> {
    const { follower } = fleet;
    if (provided.has(file)) return true;
    // An attempt without an answer may leave the blocks there too.
    file.sourceOn = follower.name;
    const path = `/${file.name}-${file.steps.length}`;
    const added = await fleet.kubo(follower, `${addToKubo}&pin=false&to-files=${path}`, file.data);
    if (!added.text.includes(file.cid)) return false;
    if (!isOk(await fleet.kubo(follower, 'files/flush'))) return false;
    if (!isOk(await fleet.kubo(follower, `files/stat?arg=${path}`))) return false;
    provided.add(file);
    return true;
  }

  async function pinInCluster(file: FleetFile, node: ChaosNode): Promise<boolean> {
    if (!(await provide(file))) return false;
    const [min, max] = file.max === 'everywhere' ? [-1, -1] : [copiesMin, file.max];
    const query = `name=${file.name}&replication-min=${min}&replication-max=${max}`;
    const answer = await fleet.peer(node, 'POST', `/pins/${file.cid}?${query}`);
    return note(file, node, { type: 'pin', through: 'ipfs-cluster' }, answer);
  }

  async function unpinInCluster(file: FleetFile, node: ChaosNode): Promise<boolean> {
    const answer = await fleet.peer(node, 'DELETE', `/pins/${file.cid}`);
    return note(file, node, { type: 'unpin', through: 'ipfs-cluster' }, answer);
  }

  /** Only for a new file. Returns whether kubo has acknowledged the user's own pin. */
  async function pinInKubo(file: FleetFile, node: ChaosNode, isNamed: boolean): Promise<boolean> {
    const name = isNamed ? `&pin-name=${file.name}` : '';
    const answer = await fleet.kubo(node, `${addToKubo}${name}`, file.data);
    if (!isOk(answer) || !answer.text.includes(file.cid)) return false;
    file.ownPinOn = node.name;
    return true;
  }

  /** The manual protects a user's own pin from ipfs-cluster once the agent has noted it. */
  function isProtected({ cid, ownPinOn }: FleetFile): boolean {
    const owner = fleet.nodes.find(({ name }) => name === ownPinOn);
    return owner === undefined || !fleet.hasPeers || pinNotesOf(owner).includes(cid);
  }

  /** A node may lag behind a removal, so only a file that never had one is looked up. */
  async function lookUp(file: FleetFile, node: ChaosNode): Promise<void> {
    const wasRemoved = file.steps.some(({ type }) => type === 'unpin');
    if (!wasRemoved && isOk(await fleet.agent(node, 'GET', `/v1/pins/${file.cid}`)))
      record(file, { type: 'listed' }, node.name);
  }

  return {
    answers,
    add,
    pin,
    remove,
    pinInCluster,
    unpinInCluster,
    pinInKubo,
    isProtected,
    lookUp,
  };
}
