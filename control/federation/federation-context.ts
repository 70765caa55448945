/** The parts of a server that links use. */
import type { Cidr } from "../../base/addr/index.ts";
import type { Clock } from "../../base/clock/index.ts";
import type { RegistryReads } from "../../registry/index.ts";
import type { Store } from "../../store/index.ts";
import type { CertificateIssuer } from "../trust/certificate-issuer.ts";
import type { FederationRecords } from "./federation-records.ts";
import type { LinkLimits } from "./limits.ts";
import type { LinkState } from "./link-status.ts";

export type FederationEvent =
  | { readonly kind: "linkAdmitted" | "linkRenewed"; readonly link: string }
  | { readonly kind: "linkChanged"; readonly link: string; readonly state: LinkState }
  | {
      readonly kind: "linkCertifyFailed" | "linkRenewalFailed" | "linkUpdateFailed" | "failoverSaveFailed";
      readonly link?: string;
      readonly error: unknown;
    };

export interface FederationOptions {
  readonly store: Store;
  readonly registry: RegistryReads;
  readonly issuer: CertificateIssuer;
  readonly clock: Clock;
  /** Returns the pools of all networks of this datacenter. */
  readonly pools: () => Promise<readonly Cidr[]>;
  /** Returns the networks to which this server's host is attached, including loopback. */
  readonly hostNetworks: () => readonly Cidr[];
  /** The operator's DNS domains. */
  readonly dnsDomains?: readonly string[] | undefined;
  readonly limits?: Partial<LinkLimits>;
  readonly log: (event: FederationEvent) => void;
}

export interface FederationContext extends FederationOptions {
  readonly records: FederationRecords;
  readonly limits: LinkLimits;
}

/** Keys of changes, distinct from the registry's topic keys. */
export const federationTopics = {
  list: "links",
  /** Failed-over queries must choose again. */
  failover: "failover",
  /** A topic of a link's copy, or the link as a whole. */
  of: (link: string, topic = "") => `link/${link}/${topic}`,
} as const;
