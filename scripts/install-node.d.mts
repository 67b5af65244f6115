export function isWantedNode(root: string, node: string): boolean;
export function installNode(root: string, os: string, cpu: string): string | null;
