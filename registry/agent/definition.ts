/**
 * Definitions that workloads send to their node's agent: typed, in milliseconds, before defaults apply. `api` parses
 * Consul's JSON into these types. `health` defines checks and runs them.
 */
import type { CheckDefinition, CheckProbe } from "../../health/index.ts";
import type { Locality, NamedPort, TaggedAddress, Weights } from "../model.ts";

export type { CheckDefinition, CheckProbe };

export interface ServiceDefinition {
  /** Default: the name. */
  readonly id?: string;
  readonly name: string;
  readonly kind?: string;
  readonly tags?: readonly string[];
  readonly address?: string;
  readonly port?: number;
  /** Several ports. `port` is then absent or repeats the default one (plan-ports.ts). */
  readonly ports?: readonly NamedPort[];
  readonly meta?: Readonly<Record<string, string>>;
  readonly weights?: Weights;
  readonly enableTagOverride?: boolean;
  readonly taggedAddresses?: Readonly<Record<string, TaggedAddress>>;
  readonly proxy?: Readonly<Record<string, unknown>>;
  readonly connectNative?: true;
  readonly locality?: Locality;
  readonly socketPath?: string;
  readonly checks?: readonly CheckDefinition[];
}

/** Limits for the registrations of one agent. Limits for metadata are Consul's. */
export interface AgentLimits {
  /** Services per node. */
  readonly servicesMax: number;
  /** Checks per node. */
  readonly checksMax: number;
  /** Checks per service. */
  readonly checksPerServiceMax: number;
  /** Name or address. */
  readonly nameBytesMax: number;
  /** Id. */
  readonly idBytesMax: number;
  /** Named ports per service. */
  readonly portsMax: number;
  /** Tags per service. */
  readonly tagsMax: number;
  /** Tag; Traefik and Fabio read whole routing rules from tags. */
  readonly tagBytesMax: number;
  /** Metadata entries, and tagged addresses, per service. */
  readonly metaPairsMax: number;
  /** Metadata key. */
  readonly metaKeyBytesMax: number;
  /** Metadata value. */
  readonly metaValueBytesMax: number;
  /** Maximum size of a check's notes and output. Output is truncated; longer notes are rejected. */
  readonly textBytesMax: number;
  /** Maximum size of a service's `Proxy`, and of a check's `Definition`, as JSON. */
  readonly proxyBytesMax: number;
  /** Nested objects and lists in `Proxy`; deeper ones return 400. */
  readonly proxyDepthMax: number;
  /**
   * Service as JSON; larger ones return 400.
   *
   * Maximum size of a service as JSON, escapes included; every store accepts that much in one transaction.
   */
  readonly serviceBytesMax: number;
  /**
   * Services and checks of a node as JSON; further ones return 429.
   *
   * Maximum size of all services and checks as JSON; below `registrationsMaxBytes`, because outputs grow later.
   */
  readonly registeredBytesMax: number;
}

export const defaultAgentLimits: AgentLimits = {
  servicesMax: 4096,
  checksMax: 4096,
  checksPerServiceMax: 32,
  nameBytesMax: 255,
  idBytesMax: 512,
  portsMax: 64,
  tagsMax: 256,
  tagBytesMax: 4096,
  metaPairsMax: 64,
  metaKeyBytesMax: 128,
  metaValueBytesMax: 512,
  textBytesMax: 4096,
  proxyBytesMax: 16 * 1024,
  proxyDepthMax: 64,
  serviceBytesMax: 224 * 1024,
  registeredBytesMax: 6 * 1024 * 1024,
};
