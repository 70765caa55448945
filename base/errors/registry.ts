/**
 * The codes of all errors in one closed union. A module has its codes in one file of `codes/`, and a feature in its `declared.ts`.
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
import { endpointCodes } from "./codes/endpoint.ts";
import { etcdCodes } from "./codes/etcd.ts";
import { filesCodes } from "./codes/files.ts";
import { healthCodes } from "./codes/health.ts";
import { ipamCodes } from "./codes/ipam.ts";
import { kernelCodes } from "./codes/kernel.ts";
import { overlayCodes } from "./codes/overlay.ts";
import { policyCodes } from "./codes/policy.ts";
import { registryCodes } from "./codes/registry.ts";
import { renderCodes } from "./codes/render.ts";
import { storeCodes } from "./codes/store.ts";
import { tenantCodes } from "./codes/tenant.ts";

const ofModules = {
  ...addrCodes,
  ...apiCodes,
  ...bgpCodes,
  ...cliCodes,
  ...cniCodes,
  ...controlCodes,
  ...daemonCodes,
  ...dnsCodes,
  ...endpointCodes,
  ...etcdCodes,
  ...filesCodes,
  ...healthCodes,
  ...ipamCodes,
  ...kernelCodes,
  ...overlayCodes,
  ...policyCodes,
  ...registryCodes,
  ...renderCodes,
  ...storeCodes,
  ...tenantCodes,
};

interface ErrorDeclaration {
  /** The default is 500, as in Consul. 429 and 503 tell the client to retry; 409 means that the current state prevents the request. */
  readonly http?: number;
  /** The default is 1. 2 is wrong usage, 3 that Heddle cannot be reached, 4 not found, and 5 a copied machine, whose units do not restart. */
  readonly exit?: 2 | 3 | 4 | 5;
}

export type ErrorDeclarations = Readonly<Record<string, ErrorDeclaration>>;

// biome-ignore lint/suspicious/noEmptyInterface: features/declare-features.ts adds the codes of the features as keys.
export interface FeatureErrors {}

export type ErrorCode = keyof typeof ofModules | keyof FeatureErrors;

const declared = new Map<unknown, ErrorDeclaration>(Object.entries(ofModules));

export function declareErrors(errors: ErrorDeclarations): void {
  for (const [code, declaration] of Object.entries(errors)) declared.set(code, declaration);
}

export function errorCodes(): ErrorCode[] {
  return [...declared.keys()] as ErrorCode[];
}

/** Returns false for codes that only a newer release has. */
export function isErrorCode(value: unknown): value is ErrorCode {
  return declared.has(value);
}

/** Returns the status of an HTTP response, and the exit status of a command, that fail with this code. */
export function statusesOf(code: ErrorCode): { readonly http: number; readonly exit: number } {
  return { http: 500, exit: 1, ...declared.get(code) };
}
