/** The routes of the HTTP port: our API, the private gateway, and the APIs that share its port. */

import type { PublicAddress, PublicGateway } from '#files/publish/address.ts';
import type { Agent } from '../agent.ts';
import { createCompatRoutes } from '../compat/dashboard/routes.ts';
import { createPinningRoutes } from '../compat/pinning/routes.ts';
import { createGatewayRoutes } from '../gateway/routes.ts';
import { createAdoptionRoutes } from '../v1/adoption.ts';
import { createAlertRoutes } from '../v1/alert.ts';
import { createApiTokenRoutes } from '../v1/api-token.ts';
import { createAuthorityRoutes } from '../v1/authority.ts';
import { createBackupTargetRoutes } from '../v1/backup-target.ts';
import { createContentRoutes } from '../v1/content.ts';
import { createDaemonRoutes } from '../v1/daemon.ts';
import { createDashboardRoutes } from '../v1/dashboard.ts';
import { createEventRoutes } from '../v1/event.ts';
import { createFileRoutes } from '../v1/file.ts';
import { createHistoryRoutes } from '../v1/history.ts';
import { createIdentityRoutes } from '../v1/identity.ts';
import { createIndexingRoutes } from '../v1/indexing.ts';
import { createIpnsRoutes } from '../v1/ipns.ts';
import { createKuboPinsRoute } from '../v1/kubo-pins.ts';
import { createLockRoutes } from '../v1/lock.ts';
import { createNameRoutes } from '../v1/name.ts';
import { createNetworkKeyRoutes } from '../v1/network-key.ts';
import { createOperationRoutes } from '../v1/operation.ts';
import { createPinRoutes } from '../v1/pin.ts';
import { createProbeRoutes } from '../v1/probe.ts';
import { createPublicRoutes } from '../v1/public.ts';
import { createRecoveryRoutes } from '../v1/recovery.ts';
import { createSearchRoutes } from '../v1/search.ts';
import { createSettingRoutes } from '../v1/setting.ts';
import { createShareRoutes } from '../v1/share.ts';
import { createIndexRoutes } from '../v1/shared-index.ts';
import { createSignInRoutes } from '../v1/sign-in.ts';
import { createStatusRoutes } from '../v1/status.ts';
import { createSuspendedRoutes } from '../v1/suspended.ts';
import { createUpdateRoutes } from '../v1/update.ts';
import { createUpkeepRoutes } from '../v1/upkeep.ts';
import { createUsageRoutes } from '../v1/usage.ts';
import { createWhatIfRoutes } from '../v1/what-if.ts';
import type { createHttpMetrics } from './http-metrics.ts';
import { type Route, route, type Sent } from './route.ts';

export function routesOfAgent(
  agent: Agent,
  metrics: ReturnType<typeof createHttpMetrics>,
  version: string,
  gateway: PublicGateway | null,
  publicAddress: () => PublicAddress | null,
): Route[] {
  const { pinset } = agent;
  const routes: Route[] = [
    ...createDashboardRoutes(agent),
    ...createSignInRoutes(),
    ...createProbeRoutes(agent),
    ...createStatusRoutes(agent, metrics),
    ...createContentRoutes(agent),
    ...createFileRoutes(agent),
    createKuboPinsRoute(agent),
    ...createPinRoutes(agent),
    ...createNameRoutes(agent, gateway, publicAddress),
    ...createIpnsRoutes(pinset),
    ...createPublicRoutes(pinset, publicAddress),
    ...createShareRoutes(pinset, publicAddress),
    ...createGatewayRoutes(agent),
    ...createPinningRoutes(pinset),
    ...createIndexRoutes(agent),
    ...createSearchRoutes(agent),
    ...createIndexingRoutes(agent),
    ...createIdentityRoutes(agent),
    ...createApiTokenRoutes(agent),
    ...createNetworkKeyRoutes(agent),
    ...createAuthorityRoutes(agent),
    ...createEventRoutes(agent),
    ...createHistoryRoutes(agent),
    ...createLockRoutes(agent),
    ...createAlertRoutes(agent),
    ...createSettingRoutes(agent),
    ...createWhatIfRoutes(agent),
    ...createUsageRoutes(agent),
    ...createUpkeepRoutes(pinset),
    ...createOperationRoutes(agent),
    ...createUpdateRoutes(agent),
    ...createRecoveryRoutes(agent),
    ...createBackupTargetRoutes(agent),
    ...createSuspendedRoutes(pinset),
    ...createDaemonRoutes(agent),
    ...createCompatRoutes(agent),
    ...createAdoptionRoutes(pinset),
  ];
  let document: Promise<Sent<'OpenApiDocument'>> | null = null;
  routes.push(
    route({
      operationId: 'getOpenApi',
      method: 'GET',
      url: '/openapi.json',
      summary: 'This description',
      access: 'read',
      answers: { 200: { description: 'OpenAPI 3.1', schema: 'OpenApiDocument' } },
      handle: () => {
        document ??= import('./openapi.ts').then(({ openApiOf }) => openApiOf(routes, version));
        return document;
      },
    }),
  );
  return routes;
}
