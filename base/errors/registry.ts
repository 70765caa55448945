/**
 * Error codes of all modules in one closed union. Each module has one file in `codes/`.
 *
 * The comment of a code states its cause and, after `Fix:`, what to do. `npm run docs` generates docs/reference/errors.md
 * from these comments, and the bundle leaves them out.
 */
import { addrCodes } from "./codes/addr.ts";
import { apiCodes } from "./codes/api.ts";
import { bgpCodes } from "./codes/bgp.ts";
import { cliCodes } from "./codes/cli.ts";
import { cniCodes } from "./codes/cni.ts";
import { controlCodes } from "./codes/control.ts";
import { daemonCodes } from "./codes/daemon.ts";
import { dnsCodes } from "./codes/dns.ts";
import { dockerCodes } from "./codes/docker.ts";
import { endpointCodes } from "./codes/endpoint.ts";
import { etcdCodes } from "./codes/etcd.ts";
import { filesCodes } from "./codes/files.ts";
import { healthCodes } from "./codes/health.ts";
import { ipamCodes } from "./codes/ipam.ts";
import { kernelCodes } from "./codes/kernel.ts";
import { kubernetesCodes } from "./codes/kubernetes.ts";
import { moveCodes } from "./codes/move.ts";
import { overlayCodes } from "./codes/overlay.ts";
import { peerCodes } from "./codes/peer.ts";
import { policyCodes } from "./codes/policy.ts";
import { registrarCodes } from "./codes/registrar.ts";
import { registryCodes } from "./codes/registry.ts";
import { renderCodes } from "./codes/render.ts";
import { routeCodes } from "./codes/route.ts";
import { setCodes } from "./codes/set.ts";
import { storeCodes } from "./codes/store.ts";
import { tenantCodes } from "./codes/tenant.ts";

export const errorCodes = [
  ...addrCodes,
  ...apiCodes,
  ...bgpCodes,
  ...routeCodes,
  ...cliCodes,
  ...cniCodes,
  ...moveCodes,
  ...controlCodes,
  ...daemonCodes,
  ...dnsCodes,
  ...dockerCodes,
  ...endpointCodes,
  ...etcdCodes,
  ...filesCodes,
  ...healthCodes,
  ...ipamCodes,
  ...kernelCodes,
  ...kubernetesCodes,
  ...overlayCodes,
  ...peerCodes,
  ...policyCodes,
  ...registrarCodes,
  ...registryCodes,
  ...renderCodes,
  ...setCodes,
  ...storeCodes,
  ...tenantCodes,
] as const;

export type ErrorCode = (typeof errorCodes)[number];

/** Returns false for codes that only a newer release has. */
export function isErrorCode(value: unknown): value is ErrorCode {
  return (errorCodes as readonly unknown[]).includes(value);
}
