/** The explanation of an answer. It is the JSON of `heddle explain`, so its keys are released. */
import type { Ip } from "../../base/addr/index.ts";
import type { FailingCheck, InstanceStatus } from "../catalog/catalog-reader.ts";
import type { Verdict } from "../catalog/choose-instances.ts";
import type { Lookup } from "./observed-catalog.ts";

export interface ExplainQuestion {
  readonly name: string;
  readonly type: number;
  /** Address of the client. */
  readonly client: Ip;
  readonly transport: "udp" | "tcp";
  /** UDP size that the client advertises; 0: no EDNS. */
  readonly ednsBytes: number;
}

export interface ExplainedInstance {
  readonly node: string;
  readonly id: string;
  readonly address: string;
  readonly port: number;
  readonly status: InstanceStatus;
  /** `subset`: the instance may be named, but only other clients get it. */
  readonly verdict: Verdict | "subset";
  readonly failing: readonly FailingCheck[];
}

export interface ExplainedChoice {
  /** The instances that the name asks for, in any state. */
  readonly instances: readonly ExplainedInstance[];
  readonly panic: boolean;
  readonly panicThreshold: number;
}

/** How a name was parsed. */
export interface ParsedName {
  /** Its naming scheme, for example `consul`; `reverse`; `docker` for a container's short name; or `none` for an outside name. */
  readonly dialect: string;
  readonly domain: string;
  /** The kind of the name, in the terms of its naming scheme. */
  readonly kind: string;
  readonly parts: Readonly<Record<string, string>>;
}

export interface Explanation {
  readonly question: {
    readonly name: string;
    readonly type: string;
    readonly client: string;
    readonly transport: string;
    readonly ednsBytes: number;
  };
  readonly parsed: ParsedName;
  /** Catalog lookups, in order. */
  readonly lookups: readonly Lookup[];
  /** Maximum age of this node's data compared with the servers; absent while it is current. */
  readonly staleForMs?: number;
  /** Reasons why ACLs withheld results of the lookups; absent if they withheld none. */
  readonly hidden?: readonly string[];
  /** All choices among instances. */
  readonly choices: readonly ExplainedChoice[];
  readonly path: {
    readonly kind: "own" | "forwarded" | "refused" | "failed";
    /** Names that were forwarded, with the duration. */
    readonly forwards: readonly {
      readonly name: string;
      readonly tookMs: number;
      readonly failed: boolean;
    }[];
    /** True when the reply is now cached for the fast path. */
    readonly ready: boolean;
  };
  readonly ttl: { readonly seconds: number; readonly reason: string };
  readonly order: string;
  readonly size: {
    readonly wholeBytes: number;
    readonly limitBytes: number;
    readonly limitReason: string;
    readonly answers: number;
    readonly answersSent: number;
    readonly truncated: boolean;
  };
  readonly reply: {
    readonly rcode: string;
    /** `answer`, or the kind of negative reply. */
    readonly outcome: "answer" | "nodata" | "nxdomain" | "servfail" | "refused" | "other";
    readonly meaning: string;
    /** In zone file format, in one of the possible orders. */
    readonly answers: readonly string[];
    readonly authorities: readonly string[];
    readonly additionals: readonly string[];
  };
}
