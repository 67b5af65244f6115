/** The command line against a node with a real catalog and content engine, and the name `app`. */
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { token, useEngine } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { useNodes } from '../../files/names/cluster.ts';
import { scratchHome } from '../command-line.ts';

export async function useStoredName() {
  const nodeOf = useNodes();
  const place = await createEnginePlace();
  afterAll(() => place.close());
  const { engine } = await place.openHere('app');

  return async () => {
    const { agent, port } = nodeOf();
    const { home, write, run } = scratchHome();
    useEngine(agent, engine);
    agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
    const url = `http://127.0.0.1:${(await port.listen()).port}`;
    const cliOf =
      (given: string) =>
      (...words: string[]) =>
        run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: given });
    const cli = cliOf(token);
    const onTerminal = (...words: string[]) =>
      run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: token, NO_COLOR: '1' }, { columns: 80 });
    write('app/docs/a.txt', 'first');
    write('app/keys/id_rsa', 'key');
    const { cid } = JSON.parse((await cli('sync', join(home, 'app'), 'app', '--json')).out);
    return { home, write, cli, cliOf, onTerminal, agent, url, cid: String(cid) };
  };
}
