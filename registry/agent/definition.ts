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
export const defaultAgentLimits = {
  /** Services per node. */
  servicesMax: 4096,
  /** Checks per node. */
  checksMax: 4096,
  /** Checks per service. */
  checksPerServiceMax: 32,
  /** Name or address. */
  nameBytesMax: 255,
  /** Id. */
  idBytesMax: 512,
  /** Named ports per service. */
  portsMax: 64,
  /** Tags per service. */
  tagsMax: 256,
  /** Tag; Traefik and Fabio read whole routing rules from tags. */
  tagBytesMax: 4096,
  /** Metadata entries, and tagged addresses, per service. */
  metaPairsMax: 64,
  /** Metadata key. */
  metaKeyBytesMax: 128,
  /** Metadata value. */
  metaValueBytesMax: 512,
  /** Maximum size of a check's notes and output. Output is truncated; longer notes are rejected. */
  textBytesMax: 4096,
  /** Maximum size of a service's `Proxy`, and of a check's `Definition`, as JSON. */
  proxyBytesMax: 16 * 1024,
  /** Nested objects and lists in `Proxy`; deeper ones return 400. */
  proxyDepthMax: 64,
  /**
   * Service as JSON; larger ones return 400.
   *
   * Maximum size of a service as JSON, escapes included; every store accepts that much in one transaction.
   */
  serviceBytesMax: 224 * 1024,
  /**
   * Services and checks of a node as JSON; further ones return 429.
   *
   * Maximum size of all services and checks as JSON; below `registrationsMaxBytes`, because outputs grow later.
   */
  registeredBytesMax: 6 * 1024 * 1024,
};

export type AgentLimits = Readonly<typeof defaultAgentLimits>;
