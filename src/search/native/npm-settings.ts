/** Finds the npm registry that the user has configured, and the login, CA and proxy for it. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { homeFolder } from '#base/system/home.ts';
import type { HttpOptions } from '#base/system/http-client.ts';
import { tryRun } from '#base/system/run.ts';

type Env = Readonly<Record<string, string | undefined>>;
type Settings = ReadonlyMap<string, string>;

export interface Registry {
  /** Ends with a slash, and holds no login. */
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly http: HttpOptions;
}

const npmMsMax = 30_000;

/** What npm reports: its defaults and the places of its files, but no secret. */
async function listedByNpm(env: Env): Promise<Settings> {
  const words = ['config', 'list', '--global', '--json', '--logs-max=0', '--no-update-notifier'];
  const how = { timeoutMs: npmMsMax, env: env as Record<string, string> };
  const { stdout } = await tryRun('npm', words, how);
  try {
    const listed = Object.entries(JSON.parse(stdout) as object);
    return new Map(listed.filter(([, value]) => typeof value === 'string'));
  } catch {
    return new Map(); // no npm on the PATH; its files may still name a registry
  }
}

async function settingsInFile(path: string | undefined, env: Env): Promise<Settings> {
  const text = path === undefined ? '' : await readFile(path, 'utf8').catch(() => '');
  const expanded = text.replace(/\$\{(\w+)\??\}/g, (_, name: string) => env[name] ?? '');
  const settings = new Map<string, string>();
  for (const line of expanded.split('\n')) {
    const [, key, value = ''] = /^([^\s;#=]+)\s*=(.*)$/.exec(line.trim()) ?? [];
    if (key === undefined) continue;
    const quoted = /^(["'])(.*)\1$/.exec(value.trim())?.[2];
    settings.set(key, quoted ?? value.replace(/[;#].*/, '').trim());
  }
  return settings;
}

function settingsInVariables(env: Env): Settings {
  const settings = new Map<string, string>();
  for (const [name, value] of Object.entries(env)) {
    const key = /^npm_config_(.+)/i.exec(name)?.[1];
    if (key === undefined || !value) continue;
    settings.set(key.startsWith('//') ? key : key.toLowerCase().replaceAll('_', '-'), value);
  }
  return settings;
}

/**
 * In npm's order: variables, then the files of the project, the user and the machine. There is a
 * project only while npm runs in one: an agent's working folder may be anybody's.
 */
async function npmSettings(env: Env): Promise<Settings> {
  const variables = settingsInVariables(env);
  const known = new Map([...(await listedByNpm(env)), ...variables]);
  const ofUser = known.get('userconfig') ?? join(homeFolder(env) ?? '/', '.npmrc');
  const project = variables.get('global') === 'true' ? undefined : variables.get('local-prefix');
  const paths = [known.get('globalconfig'), ofUser, project && join(project, '.npmrc')];
  const files = await Promise.all(paths.map((path) => settingsInFile(path, env)));
  return new Map([...known, ...files.flatMap((file) => [...file]), ...variables]);
}

const basic = (login: string): string => `Basic ${Buffer.from(login).toString('base64')}`;

/** As in npm, a login is for one host and path, and the longest path that fits counts. */
function authorizationFor(url: URL, settings: Settings): string | null {
  if (url.username !== '') return basic(decodeURIComponent(`${url.username}:${url.password}`));
  for (let at = `//${url.host}${url.pathname}`; at !== '//'; at = at.replace(/([^/]+|\/)$/, '')) {
    const token = settings.get(`${at}:_authToken`);
    const auth = settings.get(`${at}:_auth`);
    const user = settings.get(`${at}:username`);
    const password = settings.get(`${at}:_password`);
    if (token) return `Bearer ${token}`;
    if (auth) return `Basic ${auth}`;
    if (user && password) return basic(`${user}:${Buffer.from(password, 'base64')}`);
  }
  return null;
}

/** `named` is the setting `index.registry`, which takes precedence over npm's registry. */
export async function findRegistry(named: string | null, env: Env): Promise<Registry> {
  const settings = await npmSettings(env);
  const setting = (key: string): string | undefined =>
    /^(|null|false)$/.test(settings.get(key) ?? '') ? undefined : settings.get(key);
  const address = named ?? setting('registry');
  if (address === undefined)
    throw new Error('npm is not on the PATH to name a registry; set index.registry');
  const url = URL.parse(address.replace(/\/?$/, '/'));
  // The value is not repeated, because it may hold a password.
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new Error('the registry is not an http(s) URL');
  const authorization = authorizationFor(url, settings);
  const proxy = setting('https-proxy') ?? setting('proxy');
  const noProxy = setting('noproxy');
  const caFile = setting('cafile');
  return {
    url: `${url.origin}${url.pathname}`,
    headers: authorization === null ? {} : { authorization },
    http: {
      ca: caFile === undefined ? null : await readFile(caFile, 'utf8'),
      env: {
        ...env,
        ...(proxy && { http_proxy: proxy, https_proxy: proxy }),
        ...(noProxy && { no_proxy: noProxy }),
      },
    },
  };
}
