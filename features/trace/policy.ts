/**
 * Asks which policy decides about a connection. Each judge knows one kind of policy, and all of them must allow a connection, on both nodes.
 */
import type { Ip } from "../../base/addr/index.ts";
import { reaches } from "../../base/reach/index.ts";
import { tenantOfNetwork } from "../../base/tenancy/index.ts";
import type { FabricNetwork } from "../../overlay/index.ts";
import type { Labels } from "../../policy/index.ts";

export interface PolicyParty {
  readonly kind: "container" | "node" | "outside";
  readonly ip: Ip;
  readonly node?: string;
  readonly network?: Pick<FabricNetwork, "name" | "policy"> & {
    readonly separate?: boolean;
    readonly backend?: string;
    readonly labels?: Labels;
  };
}

export interface PolicyQuestion {
  /** The end that this node decides for. */
  readonly side: "sender" | "receiver";
  readonly from: PolicyParty;
  readonly to: PolicyParty;
  /** Absent: ICMP. */
  readonly port?: number;
  /** The DNS name that led to `to`. */
  readonly name?: string;
  /** The name or the address of a service led to `to`. */
  readonly isService?: true;
}

/** The rule that decides, as a sentence. */
export interface PolicyDecision {
  readonly rule: string;
  /** Absent if the rule allows the connection. */
  readonly fix?: string;
  /** Why the kernel may not have this rule. */
  readonly problem?: string;
  /** The policy is in audit mode, so the connection passes even with a `fix`. */
  readonly isAudit?: true;
}

/** Returns undefined if no policy of its kind applies to this end. */
export type PolicyJudge = (question: PolicyQuestion) => PolicyDecision | undefined;
/** A judge that reads the host. */
export type AsyncPolicyJudge = (question: PolicyQuestion) => Promise<PolicyDecision | undefined>;

const containerFix = "attach both containers to one network, or use networks with `--policy open`";

/** The instance may belong to another application with the same service name. Open networks would merge the two. */
export const serviceFix =
  "start an instance in the client's network; if this instance is the right one, attach both containers to one network";

/** No container joins the networks of two owners, and the network of a tenant is never open. */
function fixFor(from: PolicyParty, to: PolicyParty, isService: boolean | undefined): string {
  const [own, other] = [from, to].map(({ network }) => tenantOfNetwork(network));
  const isInternal = from.network?.policy === "internal";
  if (to.network?.policy === "shared" && isInternal)
    return "attach the client to a network with `--policy isolated`";
  if (own === other && own !== undefined) return "attach both containers to one network of the tenant";
  if (own === other) return isService ? serviceFix : containerFix;
  if (own === undefined) return "publish the port of the tenant's container, and connect to its node";
  return "run the service in the client's network, or ask the operator to offer it in a network with `--policy shared`";
}

/** The policies of networks. The sending node decides, as the packet filter of overlay/nft/isolation.ts does. Pure. */
export const byNetworks: PolicyJudge = ({ side, from, to, isService }) => {
  if (side === "receiver") return undefined;
  if (from.kind === "node") return to.network && { rule: "nodes reach every container" };
  // A client without a network meets the rules for an open one.
  const own: Network = from.network ?? { name: "", policy: "open" };
  const other = to.network;
  if (reaches(own, other)) return { rule: whyReached(own, other) };
  const orOpen = tenantOfNetwork(own) ? "" : " or `--policy open`";
  const fix = other ? fixFor(from, to, isService) : `use a network with \`--policy isolated\`${orOpen}`;
  return { rule: whyRefused(own, other), fix };
};

type Network = NonNullable<PolicyParty["network"]>;

function whyReached(own: Network, other: Network | undefined): string {
  if (!other) return "containers reach addresses outside of the fabric";
  if (own.name === other.name) return `containers of network ${own.name} reach each other`;
  if (other.policy === "shared")
    return `network ${other.name} is shared: isolated and open networks reach it`;
  return own.name ? `networks ${own.name} and ${other.name} are open` : `network ${other.name} is open`;
}

function whyRefused(own: Network, other: Network | undefined): string {
  if (!other || own.policy === "internal")
    return `network ${own.name} is internal: its containers reach only each other`;
  const tenant = tenantOfNetwork(own);
  if (tenant !== undefined && tenant !== tenantOfNetwork(other))
    return `tenant ${tenant} reaches only its own network and shared ones`;
  const closed = own.policy === "open" ? other : own;
  return `network ${closed.name} is ${closed.policy}: containers of ${own.name || "other networks"} do not reach those of ${other.name}`;
}
