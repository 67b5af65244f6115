/** Records the URL of the agent's HTTP API in its data folder, where `--data FOLDER` finds it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const fileIn = (folder: string): string => join(folder, 'http.url');

export function recordAgentUrl(folder: string, url: string): void {
  try {
    writeFileSync(fileIn(folder), `${url}\n`, { mode: 0o600 });
  } catch {
    // The record is only a hint, and a full disk must not stop the agent.
  }
}

/** The URL of the agent's latest start, or null if the folder has no readable record. */
export function recordedAgentUrl(folder: string): URL | null {
  try {
    const url = new URL(readFileSync(fileIn(folder), 'utf8'));
    return url.protocol === 'http:' ? url : null;
  } catch {
    return null;
  }
}
